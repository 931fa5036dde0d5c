package consensus

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

// watchers counts the subscriptions at all replicas.
func watchers(c *cluster) (n int) {
	for _, nd := range c.nodes {
		if nd.engine == nil || nd.replica() == nil {
			continue
		}
		h := &nd.replica().hub
		h.mu.Lock()
		for _, all := range h.subs {
			n += len(all)
		}
		h.mu.Unlock()
	}
	return n
}

func TestKV13_CancelledWatchesLeaveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 8, func(i int, cfg *Config) { cfg.Expect, cfg.NonVoter = 3, i > 2 })
		defer c.stop()
		watch := func(ctx context.Context, n *node, i int, told func() (more bool)) {
			for range n.engine.Client().Watch(ctx, machine.TopicKeys, fmt.Sprint("k", i), 0) {
				if !told() {
					return
				}
			}
		}
		begun := func(many int) { // some end by themselves, some by their ctx
			for i := range many {
				ctx, cancel := context.WithCancel(t.Context())
				watch(ctx, c.nodes[i%8], i, func() bool { cancel(); return i%3 > 0 })
				cancel()
			}
		}
		begun(100) // every connection is there
		time.Sleep(time.Minute)
		synctest.Wait()
		before := runtime.NumGoroutine()
		begun(4000)
		time.Sleep(time.Second)
		synctest.Wait()
		require.Zero(t, watchers(c))
		require.LessOrEqual(t, runtime.NumGoroutine(), before)

		var clients, synced sync.WaitGroup
		for i := range 500 { // on nodes that are killed
			synced.Add(1)
			once := sync.OnceFunc(synced.Done)
			clients.Go(func() { watch(t.Context(), c.nodes[3+i%5], i, func() bool { once(); return true }) })
		}
		synced.Wait()
		require.Equal(t, 500, watchers(c))
		for _, n := range c.nodes[3:] {
			n.kill()
		}
		clients.Wait()
		time.Sleep(15 * time.Second)
		require.Zero(t, watchers(c))
	})
}

// The cluster may come to that revision before its watcher is served.
func TestAWatchOfTheFutureIsRefusedHoweverSoonThatComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stop()
		n := c.nodes[0]
		require.NoError(t, n.put(t.Context(), "w", "0"))
		from := revisionOf(t, n, "w") + 2
		sub, err := n.replica().subscribe(t.Context(), watchRequest{place: place{machine.TopicKeys, "w"}, from: from}, func() {})
		require.NoError(t, err)
		defer sub.drop()
		for range 5 {
			require.NoError(t, n.put(t.Context(), "w", "1"))
		}
		_, err = sub.take()
		var gone *CompactedError
		require.ErrorAs(t, err, &gone)
		require.Less(t, gone.Oldest, from)
	})
}

// Of a quiet name nothing is forgotten, so a change of voter must not end its watch, however
// much else is written.
func TestAQuietWatchOutlivesItsVoterUnderLoad(t *testing.T) {
	small := machine.Txn{}
	for i := range 128 {
		small.Ops = append(small.Ops, machine.KeyOp{Kind: machine.KeyPut, Key: fmt.Sprint(i)})
	}
	large := machine.Txn{Ops: []machine.KeyOp{{Kind: machine.KeyPut, Key: "large", Value: make([]byte, 1<<20-1)}}}
	for _, load := range []struct {
		times int
		txn   *machine.Txn
	}{{90, &small}, {40, &large}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			defer c.stop()
			n := c.nodes[0]
			marks := 0
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for u, err := range n.engine.Client().Watch(ctx, machine.TopicKeys, "quiet", 0) {
				if ctx.Err() != nil {
					break
				}
				require.NoError(t, err)
				require.True(t, u.Synced)
				if marks++; marks > 1 {
					continue
				}
				go func() {
					for range load.times {
						if _, err := n.do(t.Context(), machine.OpTxn, load.txn); err != nil {
							t.Error(err)
						}
						time.Sleep(time.Millisecond)
					}
					n.replica().hub.end()
					time.Sleep(time.Second)
					cancel()
				}()
			}
		})
	}
}
