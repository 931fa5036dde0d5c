package consensus

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/founding"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wal"
)

// alone is a cluster of one voter with frequent snapshots.
func alone(t *testing.T) (*cluster, *node) {
	c := newCluster(t, 1, func(_ int, cfg *Config) { cfg.Retain = Retention{Entries: 20} })
	return c, c.nodes[0]
}

// fill writes entries that are worth a snapshot, one for each, and stops at the first
// that does not succeed.
func fill(n *node, count int) error {
	ctx, cancel := within(2 * time.Second)
	defer cancel()
	for k := range count {
		if err := n.put(ctx, fmt.Sprint("k", k), "v"); err != nil {
			return err
		}
	}
	return nil
}

func failing(kind vfs.OpKind, name string, cause error) (fault func(vfs.Op) error, met *atomic.Int64) {
	met = new(atomic.Int64)
	return func(op vfs.Op) error {
		if op.Kind != kind || !strings.Contains(op.Name, name) {
			return nil
		}
		met.Add(1)
		return cause
	}, met
}

// The node is idle after the snapshot: nobody writes, and still it says what happened.
func TestASnapshotThatFailsEndsTheReplicaAtOnce(t *testing.T) {
	for kind, name := range map[vfs.OpKind]string{
		vfs.OpCreate: "snapshot.tmp", vfs.OpWrite: "snapshot.tmp", vfs.OpSync: "snapshot.tmp", vfs.OpRename: "snapshot.tmp",
		vfs.OpRemove: ".snap", vfs.OpSyncDir: "raft",
	} {
		synctest.Test(t, func(t *testing.T) {
			c, n := alone(t)
			defer c.stop()
			require.NoError(t, fill(n, 10))
			fault, met := failing(kind, name, syscall.EIO)
			n.fs.Fault(fault)
			_ = fill(n, 12) // the last ones may wait for ever
			time.Sleep(time.Second)
			require.EqualValues(t, 1, met.Load(), "%v %s is not tried again", kind, name)
			require.ErrorIs(t, n.engine.Err(), syscall.EIO)
			require.ErrorContains(t, n.engine.Err(), name)
			require.ErrorIs(t, n.engine.Status().Err, syscall.EIO)
			ctx, cancel := within(time.Second)
			defer cancel()
			require.ErrorIs(t, n.engine.Ready(ctx), syscall.EIO)
			require.Error(t, n.put(ctx, "k", "v"), "nothing is acknowledged any more")
			n.stop()
			n.fs.Crash()
			n.fs.Fault(nil)
			n.start()
			n.session = 0
			require.NoError(t, fill(n, 50), "and all goes on")
			ctx, cancel = within(time.Second)
			defer cancel()
			v, err := n.get(ctx, "k9")
			require.NoError(t, err)
			require.Equal(t, "v", v)
		})
	}
}

// RF-20: without room for a snapshot the log grows, and the next snapshot may succeed.
func TestASnapshotWithoutRoomIsLeftOut(t *testing.T) {
	for _, kind := range []vfs.OpKind{vfs.OpCreate, vfs.OpWrite, vfs.OpSync} {
		synctest.Test(t, func(t *testing.T) {
			c, n := alone(t)
			defer c.stop()
			require.NoError(t, fill(n, 10))
			fault, met := failing(kind, "snapshot.tmp", syscall.ENOSPC)
			n.fs.Fault(fault)
			for round := 0; met.Load() < 3 && round < 50; round++ {
				require.NoError(t, fill(n, 20))
				synctest.Wait() // one snapshot at a time: the next may begin
			}
			require.Greater(t, met.Load(), int64(2), "it is tried again and again")
			require.NoError(t, n.engine.Err())
			n.fs.Fault(nil)
			require.NoError(t, fill(n, 50))
			time.Sleep(time.Second)
			snap, err := n.engine.replica().log.Snapshot()
			require.NoError(t, err)
			require.Greater(t, snap.GetMetadata().GetIndex(), uint64(100))
		})
	}
}

// A part of a snapshot whose stream was cut is kept, to be gone on with. If the next leader has all of
// the log and sends no snapshot, nobody comes back for it.
func TestOnAFullDiskTheLogTakesTheRoomOfASnapshotThatNobodySends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ int, cfg *Config) { cfg.Retain = Retention{Keep: 512 << 10} })
		defer c.stop()
		n := c.leader()
		v := n.engine.replica()
		require.NoError(t, fill(n, 1))
		offer := &wal.Offer{Bytes: 1 << 20, Meta: &raftpb.SnapshotMetadata{Index: new(uint64(1 << 20)), Term: new(uint64(9)), ConfState: v.conf.Load()}}
		in, err := v.log.Receive(offer)
		require.NoError(t, err)
		for range 8 {
			require.NoError(t, in.Write(make([]byte, carryChunk)))
		}
		n.fs.Room(n.fs.Used())
		ctx, cancel := within(time.Minute)
		defer cancel()
		for k := range 200 { // more than one segment
			require.NoError(t, n.put(ctx, fmt.Sprint("k", k), string(make([]byte, 1<<10))))
		}
	})
}

// Protocol 14: a replica whose directory does not know that it has spoken could come back
// without its log and vote again under the same raft id.
func TestNoReplicaRunsBeforeItsDirectoryKnowsThatItMaySpeak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var met atomic.Int64
		c := newCluster(t, 1, func(_ int, cfg *Config) {
			logged := false // the log is made after the last promise of the founding
			cfg.FS.(*vfs.Mem).Fault(func(op vfs.Op) error {
				logged = logged || op.Kind == vfs.OpMkdir && strings.HasSuffix(op.Name, "raft")
				if logged && op.Kind == vfs.OpRename && strings.Contains(op.Name, identityFile) {
					met.Add(1)
					return syscall.EIO
				}
				return nil
			})
		})
		defer c.stop()
		time.Sleep(time.Minute)
		n := c.nodes[0]
		require.EqualValues(t, 1, met.Load())
		require.True(t, n.engine.replica() == nil)
		require.ErrorIs(t, n.engine.Err(), syscall.EIO)
	})
}

// The next process would find this one removing and making files of the log that it has just made.
func TestTheDirectoryIsLockedWhileAReplicaIsBeingMade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		making, goOn := make(chan struct{}), make(chan struct{})
		var once sync.Once
		c := newCluster(t, 4, func(i int, cfg *Config) {
			if cfg.Expect = 3; i < 3 {
				return
			}
			cfg.Expect = 0
			cfg.FS.(*vfs.Mem).Fault(func(op vfs.Op) error {
				if op.Kind == vfs.OpMkdir && strings.HasSuffix(op.Name, "raft") {
					once.Do(func() { close(making); <-goOn })
				}
				return nil
			})
		})
		defer c.stop()
		n := c.nodes[3]
		require.NoError(t, c.leader().put(t.Context(), "k", "v"))
		time.Sleep(time.Second) // it knows the cluster
		id := n.engine.founder.identity().RaftID
		go func() { _ = n.engine.enterAs(id) }() // as for an invitation, on a goroutine of the Transport
		<-making
		closed := make(chan error, 1)
		go func() { closed <- n.engine.Close() }()
		synctest.Wait()
		require.Empty(t, closed, "the directory is free, and a log is being made in it")
		close(goOn)
		require.NoError(t, <-closed)
	})
}

// P6: what this node has promised in the founding is on its way to the disk, and that hangs.
func TestACallEndsByItsContextWhileTheDiskHangsInTheFounding(t *testing.T) {
	c := newCluster(t, 1, func(_ int, cfg *Config) { cfg.Expect = 3 })
	defer c.stop()
	n := c.nodes[0]
	writes := make(chan struct{})
	release := make(chan struct{})
	n.fs.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			close(writes)
			<-release
		}
		return nil
	})
	f := n.engine.founder
	promised := make(chan struct{})
	go func() {
		defer close(promised)
		m := founding.Prepare{Ballot: founding.Ballot{Round: 1, ID: 9}, Digest: f.rules.Digest()}
		_, _ = f.answer(func(s founding.State) (founding.State, founding.Reply) { return s.OnPrepare(&f.rules, m) })
	}()
	<-writes
	ended := make(chan error, 1)
	go func() {
		ctx, cancel := within(10 * time.Millisecond)
		defer cancel()
		_, err := n.engine.Client().Do(ctx, machine.Cmd{Session: 1, Seq: 1, Op: machine.OpAdd})
		ended <- err
	}()
	select {
	case err := <-ended:
		require.ErrorIs(t, err, ErrNoQuorum)
	case <-time.After(3 * time.Second):
		t.Error("it waits for the disk")
	}
	n.fs.Fault(nil)
	close(release)
	<-promised
}

// stalled has the disk of the leader hang at its next write for a time, in which the loops of all
// voters stand still again and again, and returns what was logged.
func stalled(t *testing.T, hang, still time.Duration) (log string) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&out, nil))
		c := newCluster(t, 3, func(_ int, cfg *Config) { cfg.Logger = logger })
		defer c.stop()
		n := c.leader()
		require.NoError(t, fill(n, 1))
		var once sync.Once
		n.fs.Fault(func(op vfs.Op) error {
			if op.Kind != vfs.OpSync {
				return nil
			}
			once.Do(func() {
				for end := time.Now().Add(hang); time.Now().Before(end); time.Sleep(still) {
					for _, each := range c.nodes {
						each.engine.replica().order(func() { time.Sleep(still) })
					}
				}
				time.Sleep(10 * time.Millisecond)
			})
			return nil
		})
		ctx, cancel := within(2 * time.Minute)
		defer cancel()
		require.NoError(t, n.put(ctx, "k", "v"))
		time.Sleep(time.Second)
		log = out.String()
	})
	return log
}

// After the suspend of a machine the disk was not asked for long.
func TestATimeInWhichTheProcessStoodStillIsNoSilenceOfTheDisk(t *testing.T) {
	require.NotContains(t, stalled(t, time.Minute, time.Minute), "disk")
}

func TestADiskThatHangsIsFoundOnABusyMachine(t *testing.T) {
	require.Contains(t, stalled(t, time.Second, 40*time.Millisecond), "the disk does not answer")
}
