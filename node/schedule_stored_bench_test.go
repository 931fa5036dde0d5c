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
