package voter_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// manyWatchers is so many that overflowHistory makes too few changes to wake them all.
const manyWatchers = 1000

// overflowHistory changes more keys than the history holds.
func overflowHistory(t *testing.T, n *enginetest.Node) {
	var txn command.Txn
	for i := range 128 {
		txn.Ops = append(txn.Ops, command.KeyOp{Kind: command.KeyPut, Key: fmt.Sprint("busy/", i)})
	}
	for range 110 {
		_, err := n.Do(t.Context(), command.OpTxn, &txn)
		require.NoError(t, err)
		time.Sleep(time.Millisecond)
	}
}

// voterAndOutsider returns a cluster whose second node has no replica.
func voterAndOutsider(t *testing.T) *enginetest.Cluster {
	c := enginetest.New(t, 2, func(i int, cfg *config.Config) { cfg.Expect, cfg.NonVoter = 1, i == 1 })
	for _, n := range c.Nodes {
		require.NoError(t, n.Put(t.Context(), "k", "v"))
	}
	return c
}

// watchQuietKeys returns when manyWatchers have begun. It counts their later marks and events.
func watchQuietKeys(t *testing.T, n *enginetest.Node) (marks, events *atomic.Int64, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	marks, events = new(atomic.Int64), new(atomic.Int64)
	var wg sync.WaitGroup
	for i := range manyWatchers {
		wg.Go(func() {
			for u, err := range n.Engine.Client().Watch(ctx, command.TopicKeys, fmt.Sprintf("quiet/%d/", i), 0) {
				switch {
				case ctx.Err() != nil || !assert.NoError(t, err):
					return
				case u.Synced:
					marks.Add(1)
				default:
					events.Add(1)
				}
			}
		})
	}
	time.Sleep(100 * time.Millisecond)
	require.GreaterOrEqual(t, marks.Swap(0), int64(manyWatchers))
	return marks, events, func() { cancel(); wg.Wait() }
}

func TestManyQuietWatchersSleepThroughOtherChangesAndStillResume(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, place := range map[string]func(c *enginetest.Cluster) *enginetest.Node{
		"at the voter": func(c *enginetest.Cluster) *enginetest.Node { return c.Nodes[0] },
		"elsewhere":    func(c *enginetest.Cluster) *enginetest.Node { return c.Nodes[1] },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := voterAndOutsider(t)
				defer c.Stop()
				voter, watcher := c.Nodes[0], place(c)
				marks, events, stop := watchQuietKeys(t, watcher)
				defer stop()
				overflowHistory(t, voter)
				require.Zero(t, marks.Load())

				if watcher == voter {
					voter.Replica().Hub().End()
					synctest.Wait()
				} else { // the voter has no last word
					c.Net.Isolate(watcher.Addr)
					time.Sleep(protocol.MarkTimeout + time.Second)
				}
				require.EqualValues(t, manyWatchers, marks.Load(), "each learns how far it is before it moves")
				require.NoError(t, voter.Put(t.Context(), "quiet/7/key", "v"))
				c.Net.Heal()
				time.Sleep(2 * protocol.MarkTimeout)
				require.EqualValues(t, 1, events.Load())
			})
		})
	}
}

func TestProgressDoesNotSkipEventsThatASlowWatcherHasNotReceived(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := voterAndOutsider(t)
		defer c.Stop()
		voter, watcher := c.Nodes[0], c.Nodes[1]
		_, _, stop := watchQuietKeys(t, watcher)
		defer stop()
		const puts = 2 * protocol.WatchWindow
		begun, seen := false, 0
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		for u, err := range watcher.Engine.Client().Watch(ctx, command.TopicKeys, "slow", 0) {
			require.NoError(t, err, "after %d events", seen)
			if !begun {
				begun = true
				for range puts { // a batch each, so that the last ones stay at the voter
					require.NoError(t, voter.Put(ctx, "slow", "v"))
					time.Sleep(time.Millisecond)
				}
				txn := command.Txn{Ops: make([]command.KeyOp, 100)}
				for i := range txn.Ops {
					txn.Ops[i] = command.KeyOp{Kind: command.KeyPut, Key: fmt.Sprint("busy/", i)}
				}
				for range 30 { // enough for a progress frame, and too few to overflow the history
					_, err := voter.Do(ctx, command.OpTxn, &txn)
					require.NoError(t, err)
				}
				time.Sleep(time.Millisecond)
				c.Net.Isolate(watcher.Addr)
				time.Sleep(15 * time.Second)
				c.Net.Heal()
			}
			if !u.Synced {
				if seen++; seen == puts {
					return
				}
			}
		}
	})
}
