package node_test

import (
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/turns"
	"github.com/clatter-go/clatter/workqueue"
)

// crowd is a way whose turn is to submit so many tasks of 64 B at one node, one by one, and to wait
// until it knows that the workers at the queues have done all of them.
func crowd(b *testing.B, name string, at *workqueue.Queue[[]byte], queues []*workqueue.Queue[[]byte], workers, tasks int, work func()) turns.Way {
	var done atomic.Int64
	all := make(chan struct{}, 1)
	b.Cleanup(staff(b, queues, workers, func() {
		if work(); done.Add(1)%int64(tasks) == 0 {
			all <- struct{}{}
		}
	}))
	ctx, payload := b.Context(), make([]byte, 64)
	return turns.Way{Name: name, Turn: func() {
		for range tasks {
			if _, err := at.Submit(ctx, payload); err != nil { // require looks for its caller each time
				b.Fatal(err)
			}
		}
		for <-all; ; runtime.Gosched() { // the last results are on their way
			s, err := at.Stats(ctx)
			require.NoError(b, err)
			if s.Ready+s.Running == 0 {
				return
			}
		}
	}}
}

// BenchmarkStolenTasks is tasks that are submitted on one node and run on another, until their results
// are back. Beside it is the same with a request for each: a tenth of the rate is the most that it may
// have, or batches are not worth their while.
func BenchmarkStolenTasks(b *testing.B) {
	const tasks = 50_000
	nodes := cluster(b)
	way := func(name string, batch, less int) turns.Way {
		queues := open(b, nodes[:2], name, workqueue.Config{Mode: workqueue.Volatile, Steal: workqueue.Steal{Batch: batch}})
		w := crowd(b, name, queues[0], queues[1:], 2, tasks/less, func() {})
		w.Less = less
		return w
	}
	took := turns.Compare(b, tasks, way("batches", 0, 1), way("singly", 1, 200))
	b.ReportMetric(1e9/took[0].P10(), "tasks/s-p10")
	b.ReportMetric(1e9/took[0].Median(), "tasks/s-p50")
}
