package node_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// The benchmarks run three nodes with real sockets and synced files in this process;
// callers are spread evenly over the nodes. Run them beside BenchmarkFloor.

// cluster is three nodes whose sessions do not expire in the middle.
func cluster(b *testing.B) []*node.Node {
	nodes, _ := real(b, 3, func(_ int, c *node.Config) { c.SessionTTL = time.Minute })
	for _, n := range nodes { // every session is open and every stream connected
		_, err := n.KV("warm/").Put(b.Context(), "up", nil)
		require.NoError(b, err)
	}
	return nodes
}

func BenchmarkLockUnlock(b *testing.B) {
	for _, callers := range []int{1, 64} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			nodes := cluster(b)
			spread(b, callers, func(w int) error {
				h, err := nodes[w%3].Mutex(fmt.Sprintf("lock/%d", w)).Lock(b.Context())
				if err != nil {
					return err
				}
				return h.Unlock(b.Context())
			})
		})
	}
}

// BenchmarkHandOver passes one lock around 32 waiters; one op is one hand-over. Jain's index
// says how evenly they get it: 1 if all do equally often, 1/32 if one has it all the time.
func BenchmarkHandOver(b *testing.B) {
	nodes := cluster(b)
	var turns [32]float64
	spread(b, len(turns), func(w int) error {
		h, err := nodes[w%3].Mutex("one").Lock(b.Context())
		if err != nil {
			return err
		}
		turns[w]++
		return h.Unlock(b.Context())
	})
	sum, squares := 0.0, 0.0
	for _, n := range turns {
		sum, squares = sum+n, squares+n*n
	}
	b.ReportMetric(sum*sum/(float64(len(turns))*squares), "jain")
}

func BenchmarkPut(b *testing.B) {
	for _, callers := range []int{1, 64, 256, 1024} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			nodes := cluster(b)
			value := make([]byte, 256)
			spread(b, callers, func(w int) error {
				_, err := nodes[w%3].KV("").Put(b.Context(), fmt.Sprint("k", w), value)
				return err
			})
		})
	}
}

// BenchmarkGetFromClients reads on two nodes that do not vote, and so ask one that does.
func BenchmarkGetFromClients(b *testing.B) {
	for _, callers := range []int{64, 256} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			nodes, _ := real(b, 5, func(i int, c *node.Config) { c.SessionTTL, c.Expect, c.NonVoter = time.Minute, 3, i > 2 })
			_, err := nodes[0].KV("").Put(b.Context(), "k", make([]byte, 256))
			require.NoError(b, err)
			spread(b, callers, func(w int) error {
				_, err := nodes[3+w%2].KV("").Get(b.Context(), "k")
				return err
			})
		})
	}
}

func BenchmarkGet(b *testing.B) {
	for _, callers := range []int{64, 256} {
		b.Run(fmt.Sprintf("voters/callers=%d", callers), func(b *testing.B) {
			nodes := cluster(b)
			_, err := nodes[0].KV("").Put(b.Context(), "k", make([]byte, 256))
			require.NoError(b, err)
			spread(b, callers, func(w int) error {
				_, err := nodes[w%3].KV("").Get(b.Context(), "k")
				return err
			})
		})
	}
}

// BenchmarkAppend puts 256 bytes at the next key of a directory; each caller has its own.
func BenchmarkAppend(b *testing.B) {
	nodes := cluster(b)
	value := make([]byte, 256)
	spread(b, 64, func(w int) error {
		_, err := nodes[w%3].KV("").Append(b.Context(), fmt.Sprint("dir", w, "/"), value)
		return err
	})
}

// BenchmarkTxn reads two keys and writes both; each caller has its own.
func BenchmarkTxn(b *testing.B) {
	nodes := cluster(b)
	value := make([]byte, 128)
	spread(b, 64, func(w int) error {
		_, err := nodes[w%3].KV(fmt.Sprint(w, "/")).Txn(b.Context(), func(tx *kv.Tx) error {
			for _, key := range []string{"a", "b"} {
				if _, err := tx.Get(key); err != nil && !errors.Is(err, kv.ErrNotFound) {
					return err
				}
				tx.Put(key, value)
			}
			return nil
		})
		return err
	})
}

// BenchmarkFailover is the time from the loss of the leader to the next acknowledged
// write; one op is one loss, and includes the return of the node. Run 20 or more.
func BenchmarkFailover(b *testing.B) {
	for _, pace := range []node.Pace{node.LAN, node.Fast} {
		b.Run(fmt.Sprintf("pace=%v", [...]string{"LAN", "Fast"}[pace]), func(b *testing.B) {
			nodes, cfgs := real(b, 3, func(_ int, c *node.Config) { c.SessionTTL, c.Pace = time.Minute, pace })
			var lost sample
			for range b.N {
				lost = append(lost, loseLeader(b, nodes, cfgs))
			}
			lost.report(b, "lost")
		})
	}
}

// leading waits until one of the nodes leads, and returns its number.
func leading(b *testing.B, nodes []*node.Node) int {
	for {
		for i, n := range nodes {
			if s, err := n.Status(b.Context()); err == nil && s.Leader == n.Name() {
				return i
			}
		}
	}
}

// BenchmarkTransfer is the leadership handed on in good order: from the order until the next
// write is acknowledged, on the third node. One op is one change of leader.
func BenchmarkTransfer(b *testing.B) {
	nodes := cluster(b)
	var took sample
	for range b.N {
		lead := leading(b, nodes)
		next, other := nodes[(lead+1)%3], nodes[(lead+2)%3]
		began := time.Now()
		require.NoError(b, nodes[lead].Admin().Transfer(b.Context(), next.Name()))
		_, err := other.KV("").Put(b.Context(), "k", nil)
		require.NoError(b, err)
		took = append(took, time.Since(began))
	}
	took.report(b, "handed-on")
}

// loseLeader closes the leader without a goodbye to the others, waits for the next
// write, and brings the node back.
func loseLeader(b *testing.B, nodes []*node.Node, cfgs []node.Config) time.Duration {
	lead := leading(b, nodes)
	other := nodes[(lead+1)%3].KV("")
	_, err := other.Put(b.Context(), "k", nil)
	require.NoError(b, err)
	began := time.Now()
	require.NoError(b, nodes[lead].Close())
	nodes[lead] = nil
	_, err = other.Put(b.Context(), "k", nil)
	require.NoError(b, err)
	took := time.Since(began)
	n, err := node.Start(b.Context(), cfgs[lead])
	nodes[lead] = n
	require.NoError(b, errors.Join(err, n.Ready(b.Context())))
	return took
}

// BenchmarkVolatileTasks has all tasks submitted on one node and run on another, with as
// many results sent back; one op is one task.
func BenchmarkVolatileTasks(b *testing.B) {
	nodes := cluster(b)
	cfg := workqueue.Config{Mode: workqueue.Volatile, MaxReady: 1 << 30}
	var done atomic.Int64
	all := make(chan struct{})
	ctx, cancel := context.WithCancel(b.Context())
	var workers sync.WaitGroup
	away, err := workqueue.Open[int](nodes[1], "bench", cfg)
	require.NoError(b, err)
	workers.Go(func() {
		away.Handle(ctx, func(context.Context, *workqueue.Task[int]) error {
			if done.Add(1) == int64(b.N) {
				close(all)
			}
			return nil
		}, workqueue.Workers{N: 2})
	})
	q, err := workqueue.Open[int](nodes[0], "bench", cfg)
	require.NoError(b, err)
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		if _, err := q.Submit(ctx, i); err != nil { // require looks for its caller each time
			b.Fatal(err)
		}
	}
	<-all
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "op/s")
	cancel()
	workers.Wait()
}
