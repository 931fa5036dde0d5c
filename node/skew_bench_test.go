package node_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// errand is a task that waits for something, as most do.
type errand struct{ Submitted, Takes int64 } // ns

const errandTakes = 5 * time.Millisecond // on average

// BenchmarkSkewedTasks is how long volatile tasks take from submit to end if one of five nodes
// gets four fifths of them, and what it is on one node that has all workers and all tasks: no
// balance can do better. The workers are busy for 80 % of the time. Twice the p99 of the one node
// is the most that it may be. One op is one task in each.
func BenchmarkSkewedTasks(b *testing.B) {
	start := func(n int) []*node.Node {
		nodes, _ := real(b, n, func(_ int, c *node.Config) { c.SessionTTL = time.Minute })
		return nodes
	}
	five, one := errands(b, start(5), 4), errands(b, start(1), 20)
	five.report(b, "skewed")
	one.report(b, "one-node")
	at := func(s sample) float64 { return s[len(s)*99/100].Seconds() } // they are sorted now
	b.ReportMetric(at(five)/at(one), "x-of-one-node-p99")
}

// errands has b.N errands run by so many workers on each node.
func errands(b *testing.B, nodes []*node.Node, workers int) (took sample) {
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	var mu sync.Mutex
	work, all := countdown(b.N)
	var queues []*workqueue.Queue[errand]
	for _, n := range nodes {
		q, err := workqueue.Open[errand](n, "errands", workqueue.Config{Mode: workqueue.Volatile})
		require.NoError(b, err)
		queues = append(queues, q)
		wg.Go(func() {
			_ = q.Handle(ctx, func(_ context.Context, t *workqueue.Task[errand]) error {
				<-time.After(time.Duration(t.Payload.Takes))
				mu.Lock()
				took = append(took, time.Duration(time.Now().UnixNano()-t.Payload.Submitted))
				mu.Unlock()
				work()
				return nil
			}, workqueue.Workers{N: workers})
		})
	}
	rng := rand.New(rand.NewPCG(1, 2)) // the same tasks at the same times
	pause := float64(errandTakes) / 0.8 / float64(workers*len(nodes))
	due := time.Now()
	for range b.N {
		due = due.Add(time.Duration(rng.ExpFloat64() * pause))
		if wait := time.Until(due); wait > 0 {
			<-time.After(wait)
		}
		takes, at := int64(rng.ExpFloat64()*float64(errandTakes)), max(0, rng.IntN(20)-15) // 0 in 16 of 20
		_, err := queues[at%len(queues)].Submit(ctx, errand{time.Now().UnixNano(), takes})
		require.NoError(b, err)
	}
	<-all
	return took
}

// BenchmarkBurstBehindALongTask is how long 300 durable tasks of 1 ms take on three nodes of two workers,
// where a burst begins with six that keep their workers for 200 ms at the first node and for no time at the
// others: with stealing, and without. One op is one burst.
func BenchmarkBurstBehindALongTask(b *testing.B) {
	for name, steal := range map[string]workqueue.Steal{"stealing": {}, "off": {Off: true}} {
		b.Run(name, func(b *testing.B) {
			cfg := quick
			cfg.Steal = steal
			queues := open(b, cluster(b), "bursts", cfg)
			done := make(chan struct{}, 300)
			ctx, cancel := context.WithCancel(b.Context())
			var wg sync.WaitGroup
			defer wg.Wait()
			defer cancel()
			for i, q := range queues {
				wg.Go(func() {
					_ = q.Handle(ctx, func(_ context.Context, t *workqueue.Task[[]byte]) error {
						if len(t.Payload) == 0 {
							<-time.After(time.Millisecond)
							done <- struct{}{}
						} else if i == 0 {
							<-time.After(200 * time.Millisecond)
						}
						return nil
					}, workqueue.Workers{N: 2})
				})
			}
			var took sample
			for b.Loop() {
				took = append(took, burst(b, queues[1], done))
			}
			took.report(b, "burst")
		})
	}
}

// burst times the brief tasks of one, after as many that let the nodes forget the long ones of the last.
func burst(b *testing.B, q *workqueue.Queue[[]byte], done chan struct{}) (took time.Duration) {
	for _, long := range []int{0, 6} {
		began := time.Now()
		ids, err := q.SubmitAll(b.Context(), func(yield func([]byte, []workqueue.TaskOption) bool) {
			for i := 0; i < long+cap(done) && yield(make([]byte, max(long-i, 0)), nil); i++ {
			}
		})
		require.NoError(b, err)
		for range cap(done) {
			<-done
		}
		took = time.Since(began)
		for _, id := range ids {
			_, err := q.Wait(b.Context(), id)
			require.NoError(b, err)
		}
	}
	return took
}
