package nodetest_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// ears count what nodes log: it is what a user would see of a transfer.
type ears struct {
	slog.Handler
	jumps, elections *atomic.Int64
}

func newEars() *ears {
	return &ears{slog.DiscardHandler, new(atomic.Int64), new(atomic.Int64)}
}

func (e *ears) Enabled(context.Context, slog.Level) bool { return true }
func (e *ears) WithAttrs([]slog.Attr) slog.Handler       { return e }
func (e *ears) WithGroup(string) slog.Handler            { return e }
func (e *ears) option() nodetest.Option {
	return nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Logger = slog.New(e) })
}

func (e *ears) Handle(_ context.Context, r slog.Record) error {
	switch {
	case strings.Contains(r.Message, "caught up by a snapshot"):
		e.jumps.Add(1)
	case strings.Contains(r.Message, "is starting a new election"):
		e.elections.Add(1)
	}
	return nil
}

// shortLogs makes every voter keep half a megabyte of its log.
func shortLogs() nodetest.Option { return nodetest.Retain(60, 1<<20, 32<<10, 512<<10) }

// fill writes so many values of that size, from the node that leads.
func fill(t *testing.T, n *node.Node, values, size int) {
	t.Helper()
	for i := range values {
		_, err := n.KV("").Put(t.Context(), fmt.Sprint("fill/", i%64), make([]byte, size))
		require.NoError(t, err)
	}
}

// await is for conditions that a minute of fake time brings about or nothing does.
func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for range 12_000 {
		if done() {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
	t.Fatal("never: ", what)
}

// KV-05: a voter that the logs of the others do not reach any more is level
// again while they go on; its watchers see every change once and in order; nobody is
// elected and no lock is lost on the way.
func TestAVoterPastTheLogsOfTheOthersCatchesUpUnderLoad(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newEars()
		c := nodetest.New(t, 3, shortLogs(), e.option())
		lead := index(c, 3, c.WaitLeader(t.Context()))
		late, other := (lead+1)%3, (lead+2)%3
		var holds []*lock.Hold
		for _, i := range []int{lead, other} {
			h, err := c.Node(i).Mutex(fmt.Sprint("m", i)).Lock(t.Context())
			require.NoError(t, err)
			holds = append(holds, h)
		}
		_, err := c.Node(lead).KV("").Put(t.Context(), "w/0", []byte("0"))
		require.NoError(t, err)

		var seen atomic.Int64
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		wg.Go(func() {
			last := kv.Rev(0)
			for change, err := range c.Node(late).KV("").Watch(ctx, "w/") {
				if ctx.Err() != nil {
					return
				}
				if err != nil || change.Kind == kv.Put && change.Rev <= last {
					t.Errorf("the watch goes from %d to %d: %v", last, change.Rev, err)
					return
				}
				if last = max(last, change.Rev); change.Kind == kv.Put {
					seen.Add(1)
				}
			}
		})
		time.Sleep(time.Second)
		before, err := c.Node(lead).Status(t.Context())
		require.NoError(t, err)

		c.Isolate(late)
		fill(t, c.Node(lead), 120, 16<<10)
		for i := range 40 {
			_, err := c.Node(lead).KV("").Put(t.Context(), "w/0", fmt.Append(nil, i))
			require.NoError(t, err)
		}
		fill(t, c.Node(lead), 120, 16<<10)
		time.Sleep(15 * time.Second) // what was on its way is not delivered any more
		elections := e.elections.Load()
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if _, err := c.Node(other).KV("").Put(ctx, fmt.Sprint("load/", i%20), make([]byte, 1000)); err != nil && ctx.Err() == nil {
					t.Error(err)
					return
				}
				time.Sleep(2 * time.Millisecond)
			}
		})
		c.Heal()
		await(t, "the voter caught up by a snapshot", func() bool { return e.jumps.Load() > 0 })
		await(t, "its watcher has seen all", func() bool { return seen.Load() >= 40 })
		_, err = c.Node(lead).KV("").Put(t.Context(), "w/0", []byte("last"))
		require.NoError(t, err)
		await(t, "and sees what comes later", func() bool { return seen.Load() == 41 })
		time.Sleep(2 * time.Second)
		cancel()
		wg.Wait()
		after, err := c.Node(lead).Status(t.Context())
		require.NoError(t, err)
		require.Equal(t, before.Term, after.Term)
		require.Equal(t, before.Leader, after.Leader)
		t.Logf("%d elections were begun by the cut voter, %d after the cut", elections, e.elections.Load()-elections)
		for _, h := range holds {
			require.True(t, h.Valid())
			require.NoError(t, h.Verify(t.Context()))
		}
		sameState(t, c, 0, 1, 2)
	})
}

func TestATransferThatIsCutGoesOnWhereItWas(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newEars()
		c := nodetest.New(t, 3, shortLogs(), e.option())
		lead := index(c, 3, c.WaitLeader(t.Context()))
		late := (lead + 1) % 3
		c.Isolate(late)
		fill(t, c.Node(lead), 24, 256<<10)
		time.Sleep(15 * time.Second)
		c.Heal()
		arrived := func() int64 {
			info, _ := c.Disk(late).Stat("/data/consensus/raft/incoming.tmp")
			return info.Bytes
		}
		await(t, "half of it is there", func() bool { return arrived() >= 3<<20 })
		most := arrived()
		c.Isolate(late)
		time.Sleep(30 * time.Second) // both ends have given the stream up
		require.Zero(t, e.jumps.Load())
		c.Heal()
		await(t, "it is installed", func() bool {
			now, done := arrived(), e.jumps.Load() > 0
			require.True(t, done || now >= most || most >= 6<<20, "%d bytes are left of %d", now, most)
			most = max(most, now)
			return done
		})
		sameState(t, c, 0, 1, 2)
	})
}

// RF-23: the receiver loses its power at different moments of the transfer, then the
// sender does. Nothing half received is ever loaded, and nothing is left behind.
func TestATransferSurvivesTheRestartOfEitherEnd(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newEars()
		c := nodetest.New(t, 3, shortLogs(), e.option())
		lead := index(c, 3, c.WaitLeader(t.Context()))
		late := (lead + 1) % 3
		const size = 6 << 20
		c.Isolate(late)
		fill(t, c.Node(lead), 24, 256<<10)
		time.Sleep(15 * time.Second)
		c.Heal()
		const incoming = "/data/consensus/raft/incoming.tmp"
		arrived := func() int64 {
			info, _ := c.Disk(late).Stat(incoming)
			return info.Bytes
		}
		rng := rand.New(rand.NewPCG(1, 23))
		for _, part := range []int64{10, 50, 90} {
			await(t, fmt.Sprintf("%d %% of it is there", part), func() bool { return arrived() >= size*part/100 })
			require.Zero(t, e.jumps.Load())
			c.PowerLoss(late, rng)
			require.NoError(t, c.Begin(t.Context(), late))
		}
		await(t, "half of it is there", func() bool { return arrived() >= size/2 })
		lead = index(c, 3, c.WaitLeader(t.Context()))
		require.NotEqual(t, lead, late)
		c.Crash(lead)
		c.Restart(lead)
		await(t, "it is installed", func() bool { return e.jumps.Load() > 0 && arrived() == 0 })
		sameState(t, c, 0, 1, 2)
		names, err := c.Disk(late).List("/data/consensus/raft")
		require.NoError(t, err)
		require.NotContains(t, strings.Join(names, " "), "incoming")
	})
}

// RF-23 at the last moment: the receiver loses its power once the snapshot is installed, and
// before the leader has heard of it.
func TestAVoterThatDiesRightAfterAnInstallFollowsAgain(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, shortLogs())
		lead := index(c, 3, c.WaitLeader(t.Context()))
		late, other := (lead+1)%3, (lead+2)%3
		c.Isolate(late)
		fill(t, c.Node(lead), 24, 256<<10)
		time.Sleep(15 * time.Second)
		var received, dead atomic.Bool
		c.Disk(late).Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpRename && strings.Contains(op.Name, "incoming") {
				received.Store(true)
			}
			// The new segment has its name: the log begins with the snapshot. The old ones go next.
			if received.Load() && (op.Kind == vfs.OpRemove || op.Kind == vfs.OpRename && strings.HasSuffix(op.Name, ".wal")) {
				dead.Store(true)
			}
			if dead.Load() {
				return vfs.ErrPowerLost
			}
			return nil
		})
		c.Heal()
		await(t, "the snapshot is installed", dead.Load)
		c.PowerLoss(late, rand.New(rand.NewPCG(1, 1)))
		c.Disk(late).Fault(nil)
		require.NoError(t, c.Begin(t.Context(), late))
		sameState(t, c, lead, late)
		c.Crash(other)
		put(t, c.Node(lead), "k", "two of three are there")
	})
}
