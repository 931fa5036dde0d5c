package voter_test

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/transport/memnet"
)

const (
	erasureLimit    = 64 * time.Second
	erasureInterval = erasureLimit / 16 * 7
)

// erasing is a cluster without sessions, so that it writes nothing by itself.
type erasing struct{ *enginetest.Cluster }

func runErasing(t *testing.T, test func(*testing.T, erasing)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := erasing{enginetest.New(t, 3, func(_ int, cfg *config.Config) {
			cfg.Pace = config.Pace{Tick: 100 * time.Millisecond, Heartbeat: 4, Election: 16, DiskStall: time.Second}
			cfg.Retain.Keep = 2 << 20 // for small segments
			cfg.ReplaceAfter = time.Hour
		})}
		defer c.Stop()
		c.write(func(n *enginetest.Node) {
			c.do(n, command.OpBounds, &command.Bounds{ErasureSeconds: uint64(erasureLimit / time.Second)})
		})
		test(t, c)
	})
}

func (c erasing) do(n *enginetest.Node, op command.Op, body command.Message) {
	r, err := n.Do(c.T.Context(), op, body)
	require.NoError(c.T, err)
	require.Equal(c.T, command.OK, r.Code, "%s", r.Body)
}

// write runs commands in a session of the leader, and closes that.
func (c erasing) write(commands func(*enginetest.Node)) {
	n := c.Leader()
	commands(n)
	c.do(n, command.OpCloseSession, &command.CloseSession{})
	n.Session = 0
}

func (c erasing) put(key, value string) {
	c.write(func(n *enginetest.Node) { require.NoError(c.T, n.Put(c.T.Context(), key, value)) })
}

func (c erasing) delete(key string) {
	c.write(func(n *enginetest.Node) {
		c.do(n, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: key}}})
	})
}

func (c erasing) writeAndDelete() {
	c.put("secret", "PRIVATE")
	c.delete("secret")
	require.NotEmpty(c.T, c.privateFiles(c.Leader()))
}

func (c erasing) privateFiles(n *enginetest.Node) (found []string) {
	const dir = "data/raft"
	names, err := n.FS.List(dir)
	require.NoError(c.T, err)
	for _, name := range names {
		if data, _ := vfs.ReadFile(n.FS, filepath.Join(dir, name)); bytes.Contains(data, []byte("PRIVATE")) {
			found = append(found, name)
		}
	}
	return found
}

func (c erasing) requireErased(nodes ...*enginetest.Node) {
	c.T.Helper()
	for _, n := range nodes {
		require.Empty(c.T, c.privateFiles(n), n.Config.Name)
		require.Empty(c.T, n.Engine.Status().ErasureOverdue, n.Config.Name)
		require.NoError(c.T, n.Engine.Err())
	}
}

func (c erasing) converge(within time.Duration) {
	ctx, cancel := enginetest.Within(within)
	defer cancel()
	c.Converge(ctx)
}

func TestAnIdleClusterErasesWithinTheLimit(t *testing.T) {
	runErasing(t, func(_ *testing.T, c erasing) {
		for _, pause := range []time.Duration{0, erasureInterval - 7*time.Second, 3 * time.Second} {
			time.Sleep(pause)
			c.writeAndDelete()
			time.Sleep(erasureLimit)
			c.requireErased(c.Nodes...)
		}
	})
}

func TestErasureSurvivesFrequentRestartsAndLeaderChanges(t *testing.T) {
	runErasing(t, func(t *testing.T, c erasing) {
		c.writeAndDelete()
		term := c.Leader().Engine.Status().Term
		for began := time.Now(); time.Since(began) < erasureLimit-8*time.Second; {
			c.Stop()
			for _, n := range c.Nodes {
				n.Start()
			}
			time.Sleep(8 * time.Second)
		}
		time.Sleep(6 * time.Second)
		require.Greater(t, c.Leader().Engine.Status().Term, term+5)
		c.requireErased(c.Nodes...)
	})
}

func TestAFollowerThatMissesOneRoundOfErasureNeedsNoSnapshot(t *testing.T) {
	runErasing(t, func(t *testing.T, c erasing) {
		time.Sleep(erasureLimit)
		late := c.Follower()
		for range 3 {
			late.Stop()
			c.put("k", "v")
			time.Sleep(erasureInterval - 5*time.Second)
			late.Start()
			c.converge(20 * time.Second)
			require.Zero(t, late.Replica().Installed().Load())
		}
	})
}

func TestACutOffFollowerDelaysOnlyItsOwnErasureAndCatchesUp(t *testing.T) {
	runErasing(t, func(t *testing.T, c erasing) {
		late := c.Follower()
		c.put("secret", "PRIVATE")
		c.converge(time.Minute)
		c.Net.Isolate(late.Addr)
		c.delete("secret")
		time.Sleep(erasureLimit)
		c.requireErased(c.Others(late)...)
		require.Contains(t, late.Engine.Status().ErasureOverdue, "does not follow a leader")

		c.Net.Heal()
		c.converge(time.Minute)
		time.Sleep(2 * time.Second)
		require.NotZero(t, late.Replica().Installed().Load())
		c.requireErased(late)
	})
}

// slowTransfer has a follower receive a snapshot that takes several rounds. It counts the snapshots that begin to arrive.
func (c erasing) slowTransfer() (late *enginetest.Node, transfers *atomic.Int32) {
	late = c.Follower()
	late.Stop()
	for i := range 6 {
		c.put(fmt.Sprint("k", i), strings.Repeat("PRIVATE", 60_000))
	}
	time.Sleep(erasureLimit)

	transfers = new(atomic.Int32)
	late.FS.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && strings.HasSuffix(op.Name, "incoming.tmp") {
			transfers.Add(1)
		}
		return nil
	})
	for _, n := range c.Others(late) {
		c.Net.Set(n.Addr, late.Addr, memnet.Rule{Rate: 25_000})
	}
	late.Start()
	return late, transfers
}

func TestASnapshotTransferMayOutlastTheLimitOfErasure(t *testing.T) {
	testsize.LargeRaced(t)
	runErasing(t, func(t *testing.T, c erasing) {
		late, transfers := c.slowTransfer()
		time.Sleep(erasureLimit + 10*time.Second)
		for range erasureInterval / time.Second { // through the start of a round, which needs a snapshot first
			require.Contains(t, c.Leader().Engine.Status().ErasureOverdue, "a follower that is catching up")
			time.Sleep(time.Second)
		}
		require.Zero(t, late.Replica().Installed().Load())

		c.converge(10 * time.Minute)
		require.EqualValues(t, 1, transfers.Load())
		time.Sleep(15 * time.Second)
		require.Empty(t, c.Leader().Engine.Status().ErasureOverdue)
	})
}

func TestAnAbandonedTransferIsErased(t *testing.T) {
	runErasing(t, func(t *testing.T, c erasing) {
		c.put("secret", strings.Repeat("PRIVATE", 20_000))
		time.Sleep(erasureLimit)
		from, to := c.Leader(), c.Follower()

		// As if a leader had begun to send a snapshot that the log then made needless.
		_, body, err := from.Replica().Log().OpenSnapshot()
		require.NoError(t, err)
		defer func() { require.NoError(t, body.Close()) }()
		offer, err := body.Offer()
		require.NoError(t, err)
		offer.Meta.Index = new(from.Replica().Applied().Load() + 1)
		in, err := to.Replica().Log().Receive(offer)
		require.NoError(t, err)
		require.NoError(t, in.Write([]byte(strings.Repeat("PRIVATE ", 8<<10))))
		require.Contains(t, c.privateFiles(to), "incoming.tmp")

		c.delete("secret")
		time.Sleep(erasureLimit)
		c.requireErased(c.Nodes...)
	})
}

func TestAFullDiskKeepsTheOldFilesAndTheReplica(t *testing.T) {
	runErasing(t, func(t *testing.T, c erasing) {
		c.put("kept", "value")
		time.Sleep(erasureLimit)
		c.writeAndDelete()
		term := c.Leader().Engine.Status().Term
		for _, n := range c.Nodes {
			n.FS.Room(1)
		}
		time.Sleep(erasureLimit + 5*time.Second)
		c.put("later", "value")
		require.Equal(t, term, c.Leader().Engine.Status().Term)
		for _, n := range c.Nodes {
			require.Contains(t, n.Engine.Status().ErasureOverdue, "a snapshot has not been saved")
		}

		c.Stop()
		for _, n := range c.Nodes {
			n.FS.Crash()
			n.FS.Room(1 << 30)
			n.Start()
		}
		for _, key := range []string{"kept", "later"} {
			value, err := c.Leader().Get(t.Context(), key)
			require.NoError(t, err)
			require.Equal(t, "value", value)
		}
		time.Sleep(5 * time.Second)
		c.requireErased(c.Nodes...)
	})
}

func TestAWatcherThatIsIdleForManyRoundsMissesNothing(t *testing.T) {
	runErasing(t, func(t *testing.T, c erasing) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		seen := make(chan string, 100)
		for _, n := range c.Nodes {
			go func() {
				for u, err := range n.Engine.Client().Watch(ctx, command.TopicKeys, "users/", 0) {
					switch {
					case err != nil:
						seen <- err.Error()
					case !u.Synced:
						seen <- u.Event.Name
					}
				}
			}()
		}
		requireSeen := func(key string) {
			t.Helper()
			for range c.Nodes {
				require.Equal(t, key, <-seen)
			}
		}
		time.Sleep(time.Second)
		c.put("users/a", "v")
		requireSeen("users/a")
		c.delete("users/a")
		requireSeen("users/a")
		c.put("other", "v")
		time.Sleep(3 * erasureLimit)

		// The watcher on the old leader loses its replica, and reads the change from the history.
		c.Net.Isolate(c.Leader().Addr)
		time.Sleep(10 * time.Second)
		c.put("users/b", "v")
		time.Sleep(10 * time.Second)
		c.Net.Heal()
		requireSeen("users/b")
	})
}
