package node_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// drain submits n tasks, and returns how long it takes until their handlers have run.
func drain(b *testing.B, queues []*workqueue.Queue[[]byte], n, batch int) time.Duration {
	work, all := countdown(n)
	defer staff(b, queues, 64, work)()

	began := time.Now()
	feed(b.Context(), b, queues, n, batch, 8)
	<-all
	return time.Since(began)
}

// followEnds reads the ends of a queue, and pauses after each. stop returns how many it has read.
func followEnds(b *testing.B, q *workqueue.Queue[[]byte], pause time.Duration) (stop func() int) {
	ctx, cancel := context.WithCancel(b.Context())
	var follower sync.WaitGroup
	var read int
	follower.Go(func() {
		for _, err := range q.Ends(ctx, workqueue.FromNow) {
			if err == nil {
				read++
			} else if ctx.Err() == nil && !errors.Is(err, workqueue.ErrGap) {
				b.Error(err)
			}
			time.Sleep(pause)
		}
	})

	return func() int {
		cancel()
		follower.Wait()
		return read
	}
}

// BenchmarkFollowedTasks is BenchmarkDurableTasks with a follower of all ends, as a ratio to the same cluster without
// one. The two take turns, and one op is one task of each.
func BenchmarkFollowedTasks(b *testing.B) {
	const turns = 4
	for _, batch := range []int{1, 100} {
		b.Run(fmt.Sprintf("batch=%d", batch), func(b *testing.B) {
			nodes, n := cluster(b), max(b.N/turns, 1)
			plain, followed := open(b, nodes, "plain", quick), open(b, nodes, "followed", quick)

			var without, with time.Duration
			var read int
			drain(b, followed, n, batch) // so that each turn also forgets the results of the one before
			for range turns {
				without += drain(b, plain, n, batch)
				stop := followEnds(b, followed[0], 0)
				with += drain(b, followed, n, batch)
				read += stop()
			}

			b.ReportMetric(without.Seconds()/with.Seconds(), "x-of-unfollowed")
			b.ReportMetric(float64(read)/float64(n*turns), "share-read")
		})
	}
}

// BenchmarkSlowFollower reports the live heap of three voters and a follower that reads ten ends a second, after
// 500,000 tasks, as a ratio to that after 100,000.
func BenchmarkSlowFollower(b *testing.B) {
	liveHeap := func() float64 {
		time.Sleep(3 * time.Second) // the retention of the last results passes
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}

	for _, followers := range []int{0, 1} {
		b.Run(fmt.Sprintf("followers=%d", followers), func(b *testing.B) {
			queues := open(b, cluster(b), "slow", quick)
			if followers > 0 {
				defer followEnds(b, queues[0], 100*time.Millisecond)()
			}

			drain(b, queues, 100_000, 100)
			early := liveHeap()
			drain(b, queues, 400_000, 100)
			late := liveHeap()
			b.ReportMetric(late/(1<<20), "MiB-heap")
			b.ReportMetric(late/early, "x-of-early-heap")
		})
	}
}

// BenchmarkLockBesideSearch reports the p99 of Lock and Unlock on the leader while it searches the payloads of a
// million tasks, as a ratio to the p99 without a search. One op is one search.
func BenchmarkLockBesideSearch(b *testing.B) {
	type order struct {
		ID             int
		Customer, Note string
	}

	nodes := cluster(b)
	status, err := nodes[0].Status(b.Context())
	require.NoError(b, err)
	leader := nodes[slices.IndexFunc(nodes, func(n *node.Node) bool { return n.Name() == status.Leader })]
	q, err := workqueue.Open[order](leader, "orders", quick)
	require.NoError(b, err)
	for from := 0; from < 1_000_000; from += 1000 {
		_, err := q.SubmitAll(b.Context(), func(yield func(order, []workqueue.TaskOption) bool) {
			for id := from; id < from+1000 && yield(order{id, fmt.Sprintf("customer-%d@example.com", id), "leave it with a neighbour"}, nil); id++ {
			}
		})
		require.NoError(b, err)
	}
	time.Sleep(5 * time.Second) // the snapshots of the submits end

	// lockDuring samples a lock, one call after the other, until work returns.
	lockDuring := func(took sample, work func()) sample {
		done := make(chan struct{})
		go func() {
			defer close(done)
			work()
		}()
		for {
			select {
			case <-done:
				return took
			default:
			}

			began := time.Now()
			h, err := leader.Mutex("bystander").Lock(b.Context())
			require.NoError(b, err)
			require.NoError(b, h.Unlock(b.Context()))
			took = append(took, time.Since(began))
		}
	}

	for _, text := range []string{"999999", "customer-999999@"} {
		b.Run("text="+text, func(b *testing.B) {
			var idle, beside sample
			var searching time.Duration
			for range b.N {
				began := time.Now()
				beside = lockDuring(beside, func() {
					for _, err := range q.List(b.Context(), workqueue.Filter{PayloadContains: text}) {
						if err != nil {
							b.Error(err)
						}
					}
				})
				took := time.Since(began)
				searching += took
				idle = lockDuring(idle, func() { time.Sleep(took) })
			}

			idle.report(b, "idle") // which sorts it
			beside.report(b, "beside")
			b.ReportMetric(beside[len(beside)*99/100].Seconds()/idle[len(idle)*99/100].Seconds(), "x-of-idle-p99")
			b.ReportMetric(searching.Seconds()/float64(b.N), "s-per-search")
		})
	}
}
