package node_test

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

// BenchmarkTick measures what one tick costs three nodes together, when all of them run all
// schedules and the ticks of all fall on the same instant. An iteration is one period of the
// schedules. What the idle cluster spends in the same time is subtracted.
func BenchmarkTick(b *testing.B) {
	for _, schedules := range []int{100, 10_000} {
		b.Run(fmt.Sprint(schedules), func(b *testing.B) { commonTicks(b, schedules) })
	}
}

const tickPeriod = 10 * time.Second

// spendDuring sleeps, and returns the CPU time and the bytes that the process used meanwhile.
func spendDuring(d time.Duration) (time.Duration, int64) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	began := cpu()
	time.Sleep(d)
	spent := cpu() - began
	runtime.ReadMemStats(&after)
	return spent, int64(after.TotalAlloc - before.TotalAlloc)
}

func commonTicks(b *testing.B, schedules int) {
	nodes := cluster(b)
	idleCPU, idleBytes := spendDuring(tickPeriod)
	every := workqueue.Every(tickPeriod)
	var q *workqueue.Queue[int]
	for _, n := range nodes {
		var err error
		q, err = workqueue.Open[int](n, "digests", workqueue.Config{})
		require.NoError(b, err)
		var wg sync.WaitGroup
		for first := range 100 {
			wg.Go(func() {
				for k := first; k < schedules; k += 100 {
					if err := q.Cron(b.Context(), fmt.Sprint("tenant-", k), every, func(time.Time) int { return k }, workqueue.RunOnce); err != nil {
						b.Error(err)
					}
				}
			})
		}
		wg.Wait()
	}
	ready := func() int {
		s, err := q.Stats(b.Context())
		require.NoError(b, err)
		return s.Ready
	}
	// Start shortly before a tick, after a whole period in which the first ticks were taken.
	time.Sleep(time.Until(every.Next(time.Now())) + tickPeriod - time.Second)
	before := ready()
	var spent time.Duration
	var allocated int64
	for b.Loop() {
		busyCPU, busyBytes := spendDuring(tickPeriod)
		spent, allocated = spent+busyCPU-idleCPU, allocated+busyBytes-idleBytes
	}
	ticks := float64(ready() - before)
	b.ReportMetric(ticks/float64(b.N), "ticks/op")
	b.ReportMetric(float64(spent.Microseconds())/ticks, "cpu-µs/tick")
	b.ReportMetric(float64(allocated)/ticks, "B/tick")
}
