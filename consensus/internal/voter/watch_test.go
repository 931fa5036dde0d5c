package voter_test

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// watchers counts the subscriptions at all replicas.
func watchers(c *enginetest.Cluster) (n int) {
	for _, nd := range c.Nodes {
		if nd.Engine == nil || nd.Replica() == nil {
			continue
		}
		n += nd.Replica().Hub().Len()
	}
	return n
}

func TestKV13_CancelledWatchesLeaveNothing(t *testing.T) {
	testsize.Large(t)
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 8, func(i int, cfg *config.Config) { cfg.Expect, cfg.NonVoter = 3, i > 2 })
		defer c.Stop()
		watch := func(ctx context.Context, n *enginetest.Node, i int, told func() (more bool)) {
			for range n.Engine.Client().Watch(ctx, command.TopicKeys, fmt.Sprint("k", i), 0) {
				if !told() {
					return
				}
			}
		}
		begun := func(many int) { // some end by themselves, some by their ctx
			for i := range many {
				ctx, cancel := context.WithCancel(t.Context())
				watch(ctx, c.Nodes[i%8], i, func() bool { cancel(); return i%3 > 0 })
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
			clients.Go(func() { watch(t.Context(), c.Nodes[3+i%5], i, func() bool { once(); return true }) })
		}
		synced.Wait()
		require.Equal(t, 500, watchers(c))
		for _, n := range c.Nodes[3:] {
			n.Kill()
		}
		clients.Wait()
		time.Sleep(15 * time.Second)
		require.Zero(t, watchers(c))
	})
}

// The cluster may come to that revision before its watcher is served.
func TestAWatchOfTheFutureIsRefusedHoweverSoonThatComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 1)
		defer c.Stop()
		n := c.Nodes[0]
		require.NoError(t, n.Put(t.Context(), "w", "0"))
		from := enginetest.RevisionOf(t, n, "w") + 2
		sub, err := n.Replica().Subscribe(t.Context(), protocol.WatchRequest{Subject: protocol.Subject{Topic: command.TopicKeys, Name: "w"}, From: from}, func() {})
		require.NoError(t, err)
		defer sub.Drop()
		for range 5 {
			require.NoError(t, n.Put(t.Context(), "w", "1"))
		}
		_, err = sub.Take()
		var gone *consensus.CompactedError
		require.ErrorAs(t, err, &gone)
		require.Less(t, gone.Oldest, from)
	})
}

// Of a quiet name nothing is forgotten, so a change of voter must not end its watch, however
// much else is written.
func TestAQuietWatchOutlivesItsVoterUnderLoad(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	small := command.Txn{}
	for i := range 128 {
		small.Ops = append(small.Ops, command.KeyOp{Kind: command.KeyPut, Key: fmt.Sprint(i)})
	}
	large := command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "large", Value: make([]byte, 1<<20-1)}}}
	for _, load := range []struct {
		times int
		txn   *command.Txn
	}{{90, &small}, {40, &large}} {
		synctest.Test(t, func(t *testing.T) {
			c := enginetest.New(t, 1)
			defer c.Stop()
			n := c.Nodes[0]
			marks := 0
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for u, err := range n.Engine.Client().Watch(ctx, command.TopicKeys, "quiet", 0) {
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
						if _, err := n.Do(t.Context(), command.OpTxn, load.txn); err != nil {
							t.Error(err)
						}
						time.Sleep(time.Millisecond)
					}
					n.Replica().Hub().End()
					time.Sleep(time.Second)
					cancel()
				}()
			}
		})
	}
}
