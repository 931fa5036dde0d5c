package consensus

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
)

// beyond writes until no other voter's log reaches back to the end of the cut one's. Voters compact
// at different moments, and a later leader with a longer log would need no snapshot.
func beyond(c *cluster, ctx context.Context, late *node) {
	c.t.Helper()
	value := string(make([]byte, 16<<10))
	for i := 0; ; i++ {
		lead := c.leader()
		require.NoError(c.t, lead.put(ctx, fmt.Sprint("k", i%50), value))
		first := uint64(math.MaxUint64)
		for _, n := range c.others(late) {
			index, err := n.replica().log.FirstIndex()
			require.NoError(c.t, err)
			first = min(first, index)
		}
		last, err := late.replica().log.LastIndex() // which may be more than it could apply
		require.NoError(c.t, err)
		if first > last+1 {
			// What is on its way to the cut node is still delivered while its connections live.
			time.Sleep(15 * time.Second)
			return
		}
	}
}

// RF-23, KV-05, KV-07: under load, and without an election.
func TestAVoterThatWasCutOffPastTheBoundCatchesUpUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, short)
		defer c.stop()
		ctx, cancel := within(600 * time.Second)
		defer cancel()
		lead := c.leader()
		require.NoError(t, lead.put(ctx, "a", "1"))
		late := c.others(lead)[0]
		term := lead.engine.Status().Term
		c.net.Isolate(late.addr)
		beyond(c, ctx, late)

		stop := make(chan struct{})
		var wg sync.WaitGroup
		var wrote atomic.Int64
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				if err := lead.put(ctx, fmt.Sprint("load", i%10), fmt.Sprint(i)); err != nil {
					t.Error(err)
					return
				}
				wrote.Add(1)
				time.Sleep(time.Millisecond)
			}
		})
		time.Sleep(time.Second)
		before := wrote.Load()
		c.net.Heal()
		v := late.replica()
		for v.installed.Load() == 0 {
			time.Sleep(10 * time.Millisecond)
			require.NoError(t, ctx.Err())
		}
		require.NoError(t, late.engine.Ready(ctx), "it answers reads itself again")
		time.Sleep(time.Second)
		close(stop)
		wg.Wait()
		require.Greater(t, wrote.Load(), before, "the load went on")
		require.Equal(t, term, c.leader().engine.Status().Term, "and nobody was elected")
		c.level(ctx)
		require.NoError(t, late.engine.Err())
	})
}

// What a watcher of the cut voter missed comes with the snapshot, in order and without
// a gap, or it learns where history begins.
func TestKV05_WatchersOfAVoterThatJumpedSeeEverythingOrLearnThatTheyCannot(t *testing.T) {
	for _, forgets := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, short)
			defer c.stop()
			ctx, cancel := within(600 * time.Second)
			defer cancel()
			lead := c.leader()
			late := c.others(lead)[0]
			require.NoError(t, lead.put(ctx, "w", "0"))
			require.NoError(t, late.engine.Ready(ctx))
			v := late.replica()
			from := revisionOf(t, lead, "w")
			sub, err := v.subscribe(ctx, watchRequest{place: place{machine.TopicKeys, "w"}, from: from}, func() {})
			require.NoError(t, err)
			c.net.Isolate(late.addr)
			for i := range 10 {
				require.NoError(t, lead.put(ctx, "w", fmt.Sprint(i+1)))
			}
			for i := 0; forgets && i < 80; i++ { // more changes than a machine remembers
				txn := machine.Txn{}
				for j := range 128 {
					txn.Ops = append(txn.Ops, machine.KeyOp{Kind: machine.KeyPut, Key: fmt.Sprint(j)})
				}
				_, err := lead.do(ctx, machine.OpTxn, &txn)
				require.NoError(t, err)
			}
			beyond(c, ctx, late)
			c.net.Heal()
			for v.installed.Load() == 0 || v.applied.Load() < v.installed.Load() {
				time.Sleep(10 * time.Millisecond)
				require.NoError(t, ctx.Err())
			}
			got, err := sub.take()
			for err == nil && len(got) > 0 {
				got, err = sub.take()
			}
			require.ErrorIs(t, err, errMoved, "its watcher resumes")
			require.NoError(t, late.engine.Ready(ctx))
			again, err := v.subscribe(ctx, watchRequest{place: place{machine.TopicKeys, "w"}, from: from}, func() {})
			require.NoError(t, err)
			got, err = again.take()
			var gone *CompactedError
			if forgets {
				require.True(t, errors.As(err, &gone))
				require.Greater(t, gone.Oldest, from)
				return
			}
			require.NoError(t, err)
			var seen int
			for _, u := range got {
				if !u.Synced {
					require.Greater(t, u.Rev, from)
					from = u.Rev
					seen++
				}
			}
			require.Equal(t, 10, seen)
		})
	}
}

// The receiver waits no longer for a resumed transfer than for any other chunk, whatever part of a
// large state a slow disk has read to it before.
func TestATransferGoesOnWhereItWasCutHoweverSlowTheDiskOfItsSenderIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, short)
		defer c.stop()
		ctx, cancel := within(600 * time.Second)
		defer cancel()
		lead := c.leader()
		late := c.others(lead)[0]
		c.net.Isolate(late.addr)
		for i := range 100 { // 6 MiB
			require.NoError(t, lead.put(ctx, fmt.Sprint("large", i), string(make([]byte, 64<<10))))
		}
		beyond(c, ctx, late)
		lead.fs.Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".snap") {
				time.Sleep(70 * time.Millisecond) // two of them bring 64 KiB
			}
			return nil
		})
		defer lead.fs.Fault(nil)
		c.net.Heal()
		for came := int64(0); came < 5<<20+512<<10; {
			time.Sleep(10 * time.Millisecond)
			require.NoError(t, ctx.Err())
			if info, err := late.fs.Stat("data/raft/incoming.tmp"); err == nil {
				came = info.Bytes
			}
		}
		c.net.Isolate(late.addr)
		time.Sleep(15 * time.Second)
		c.net.Heal()
		ctx, cancel = within(120 * time.Second)
		defer cancel()
		for late.replica().installed.Load() == 0 {
			time.Sleep(10 * time.Millisecond)
			require.NoError(t, ctx.Err(), "it is cut at the same place again and again")
		}
	})
}

// verifying returns the leader, and a voter that is back from beyond the log and needs about 100 s to
// read the snapshot back that it gets.
func verifying(c *cluster, ctx context.Context) (lead, late *node) {
	lead = c.leader()
	late = c.others(lead)[0]
	c.net.Isolate(late.addr)
	beyond(c, ctx, late)
	late.fs.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, "incoming.tmp") {
			time.Sleep(4 * time.Second)
		}
		return nil
	})
	c.net.Heal()
	return lead, late
}

// A large state takes longer to read back than a silent peer is waited for. Whoever offered it must
// keep its log meanwhile: without that the voter would need the next snapshot at once, for ever.
func TestAVoterCatchesUpUnderLoadHoweverLongItTakesToVerifyTheSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, short, func(_ int, cfg *Config) { cfg.Pace = LAN })
		defer c.stop()
		ctx, cancel := within(400 * time.Second)
		defer cancel()
		lead, late := verifying(c, ctx)
		defer late.fs.Fault(nil)
		v := late.replica()
		for i := 0; v.installed.Load() == 0 || v.applied.Load() < lead.engine.Status().Applied; i++ {
			require.NoError(t, lead.put(ctx, fmt.Sprint("k", i%50), string(make([]byte, 16<<10))), "it never catches up")
			time.Sleep(500 * time.Millisecond)
		}
	})
}

// What is committed is so under every later leader: nobody need send it, or verify it, again.
func TestASnapshotThatIsHereOutlivesTheOfficeOfItsSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, short, func(_ int, cfg *Config) { cfg.Pace = LAN })
		defer c.stop()
		ctx, cancel := within(400 * time.Second)
		defer cancel()
		lead, late := verifying(c, ctx)
		received := 0
		late.fs.Fault(func(op vfs.Op) error {
			if strings.HasSuffix(op.Name, "incoming.tmp") && op.Kind == vfs.OpCreate {
				received++
			} else if strings.HasSuffix(op.Name, "incoming.tmp") && op.Kind == vfs.OpRead {
				time.Sleep(time.Second)
			}
			return nil
		})
		defer late.fs.Fault(nil)
		time.Sleep(20 * time.Second)
		require.Equal(t, 1, received)
		require.NoError(t, lead.engine.Resign(ctx))
		require.NotSame(t, lead, c.leader())
		for late.replica().installed.Load() == 0 {
			time.Sleep(100 * time.Millisecond)
			require.NoError(t, ctx.Err())
			require.Equal(t, 1, received, "it is sent once more")
		}
		require.NoError(t, c.leader().put(ctx, "k", "new"))
		for late.engine.Status().Applied < c.leader().engine.Status().Applied {
			time.Sleep(100 * time.Millisecond)
			require.NoError(t, ctx.Err())
		}
	})
}

// It is in touch with the leader, and what it would answer is not there yet. Others have it.
func TestANodeReadsElsewhereWhileItsReplicaCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, short, func(_ int, cfg *Config) { cfg.Pace = LAN })
		defer c.stop()
		ctx, cancel := within(400 * time.Second)
		defer cancel()
		lead, late := verifying(c, ctx)
		defer late.fs.Fault(nil)
		time.Sleep(15 * time.Second)
		for range 5 {
			require.NoError(t, lead.put(ctx, "k", "new"))
			began := time.Now()
			got, err := late.get(ctx, "k")
			require.NoError(t, err)
			require.Equal(t, "new", got)
			require.Less(t, time.Since(began), 3*time.Second)
			began = time.Now()
			_, err = late.engine.Client().QueryStale(ctx, &machine.Query{Kind: machine.QueryKey, Name: "k"}, Staleness{MaxAge: time.Second})
			require.NoError(t, err)
			require.Less(t, time.Since(began), 3*time.Second)
		}
		require.Zero(t, late.replica().installed.Load(), "vacuous: it has caught up")
	})
}
