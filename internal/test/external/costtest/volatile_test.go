package costtest

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

type email struct {
	To   string
	User int
}

// tasks starts empty handlers on a node. It returns a function that submits n tasks one by one, and waits for their handlers.
func tasks[T any](t testing.TB, on *node.Node, name string, cfg workqueue.Config, payload T) func(n int) {
	q, err := workqueue.Open[T](on, name, cfg)
	require.NoError(t, err)
	var left atomic.Int64
	var workers sync.WaitGroup
	handled := make(chan struct{}, 1)
	ctx := t.Context()
	workers.Go(func() {
		_ = q.Handle(ctx, func(context.Context, *workqueue.Task[T]) error {
			if left.Add(-1) == 0 {
				handled <- struct{}{}
			}
			return nil
		}, workqueue.Workers{N: 2})
	})
	t.Cleanup(workers.Wait)
	return func(n int) {
		left.Store(int64(n))
		for range n {
			if _, err := q.Submit(ctx, payload); err != nil { // require would allocate
				t.Fatal(err)
			}
		}
		<-handled
	}
}

// channelPool is the same work for two goroutines that read a buffered channel.
func channelPool(n int) {
	var left atomic.Int64
	var workers sync.WaitGroup
	queue := make(chan func(), 1024)
	for range 2 {
		workers.Go(func() {
			for task := range queue {
				task()
			}
		})
	}
	task := func() { left.Add(-1) }
	for range n {
		queue <- task
	}
	close(queue)
	workers.Wait()
}

// BenchmarkVolatile reports the time of a volatile task on one node, and its ratio to a channel pool in
// the same rounds. It takes the fastest round of each, because other programs can only slow one down.
func BenchmarkVolatile(b *testing.B) {
	const crowd = 50_000
	n := nodetest.New(b, 1).Node(0)
	plain, timed := workqueue.Config{Mode: workqueue.Volatile}, workqueue.Config{Mode: workqueue.Volatile, Timeout: time.Minute}
	for _, kind := range []struct {
		name  string
		start func(*testing.B) func(int)
	}{
		{"empty", func(b *testing.B) func(int) { return tasks[[]byte](b, n, "empty", plain, nil) }},
		{"struct", func(b *testing.B) func(int) { return tasks(b, n, "struct", plain, email{"ada@example.com", 1815}) }},
		{"timeout", func(b *testing.B) func(int) { return tasks(b, n, "timeout", timed, email{"ada@example.com", 1815}) }},
	} {
		b.Run(kind.name, func(b *testing.B) {
			runs, fastest := []func(int){kind.start(b), channelPool}, []time.Duration{time.Hour, time.Hour}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			for b.Loop() {
				for i, run := range runs {
					began := time.Now()
					run(crowd)
					fastest[i] = min(fastest[i], time.Since(began))
				}
			}
			runtime.ReadMemStats(&after)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(fastest[0])/crowd, "ns/task")
			b.ReportMetric(float64(fastest[0])/float64(fastest[1]), "x-channel")
			b.ReportMetric(float64(after.Mallocs-before.Mallocs)/float64(b.N*crowd), "allocs/task")
		})
	}
}
