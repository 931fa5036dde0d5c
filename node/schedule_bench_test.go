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

// BenchmarkIdleStoredSchedules compares the CPU time of three idle nodes with and without 10,000 stored schedules that
// are not due. An iteration measures both, one after the other. The target is a ratio of at most 1.2.
func BenchmarkIdleStoredSchedules(b *testing.B) {
	const schedules, period = 10_000, 5 * time.Second
	q, err := workqueue.Open[int](cluster(b)[0], "digests", workqueue.Config{})
	require.NoError(b, err)

	idleAfter := func(change func(name string) error) (spent time.Duration, goroutines int) {
		var callers sync.WaitGroup
		for first := range 100 {
			callers.Go(func() {
				for k := first; k < schedules; k += 100 {
					if err := change(fmt.Sprint("tenant-", k)); err != nil {
						b.Error(err)
					}
				}
			})
		}
		callers.Wait()
		time.Sleep(2 * time.Second) // for the work that follows the calls
		runtime.GC()
		spent, _ = spendDuring(period)
		return spent, runtime.NumGoroutine()
	}

	var with, without time.Duration
	var moreGoroutines int
	for b.Loop() {
		bare, few := idleAfter(func(name string) error { return q.RemoveCron(b.Context(), name) })
		loaded, many := idleAfter(func(name string) error {
			return q.PutCron(b.Context(), name, workqueue.Every(1e6*time.Hour), 1, workqueue.RunOnce)
		})
		with, without, moreGoroutines = with+loaded, without+bare, many-few
	}
	b.ReportMetric(float64(with)/float64(without), "cpu-ratio")
	b.ReportMetric(float64(without.Microseconds())/float64(b.N)/period.Seconds(), "idle-cpu-µs/s")
	b.ReportMetric(float64(moreGoroutines), "more-goroutines")
}
