package voter_test

import (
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

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

// alone is a cluster of one voter with frequent snapshots.
func alone(t *testing.T) (*enginetest.Cluster, *enginetest.Node) {
	c := enginetest.New(t, 1, func(_ int, cfg *config.Config) { cfg.Retain = config.Retention{Entries: 20} })
	return c, c.Nodes[0]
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
func TestASnapshotWhoseSyncFailsEndsTheReplicaAtOnce(t *testing.T) {
	for kind, name := range map[vfs.OpKind]string{vfs.OpSync: "snapshot.tmp", vfs.OpSyncDir: "raft"} {
		synctest.Test(t, func(t *testing.T) {
			c, n := alone(t)
			defer c.Stop()
			require.NoError(t, enginetest.Fill(n, 10))
			fault, met := failing(kind, name, syscall.EIO)
			n.FS.Fault(fault)
			_ = enginetest.Fill(n, 12) // the last ones may wait for ever
			time.Sleep(time.Second)
			require.EqualValues(t, 1, met.Load(), "%v %s is not tried again", kind, name)
			require.ErrorIs(t, n.Engine.Err(), syscall.EIO)
			require.ErrorContains(t, n.Engine.Err(), name)
			require.ErrorIs(t, n.Engine.Status().Err, syscall.EIO)
			ctx, cancel := enginetest.Within(time.Second)
			defer cancel()
			require.ErrorIs(t, n.Engine.Ready(ctx), syscall.EIO)
			require.Error(t, n.Put(ctx, "k", "v"), "nothing is acknowledged any more")
			n.Stop()
			n.FS.Crash()
			n.FS.Fault(nil)
			n.Start()
			n.Session = 0
			require.NoError(t, enginetest.Fill(n, 50), "and all goes on")
			ctx, cancel = enginetest.Within(time.Second)
			defer cancel()
			v, err := n.Get(ctx, "k9")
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
			defer c.Stop()
			require.NoError(t, enginetest.Fill(n, 10))
			fault, met := failing(kind, "snapshot.tmp", syscall.ENOSPC)
			n.FS.Fault(fault)
			for round := 0; met.Load() < 3 && round < 50; round++ {
				require.NoError(t, enginetest.Fill(n, 20))
				synctest.Wait() // one snapshot at a time: the next may begin
			}
			require.Greater(t, met.Load(), int64(2), "it is tried again and again")
			require.NoError(t, n.Engine.Err())
			n.FS.Fault(nil)
			require.NoError(t, enginetest.Fill(n, 50))
			time.Sleep(time.Second)
			snap, err := n.Replica().Log().Snapshot()
			require.NoError(t, err)
			require.Greater(t, snap.GetMetadata().GetIndex(), uint64(100))
		})
	}
}

// A part of a snapshot whose stream was cut is kept, to be gone on with. If the next leader has all of
// the log and sends no snapshot, nobody comes back for it.
func TestOnAFullDiskTheLogTakesTheRoomOfASnapshotThatNobodySends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 1, func(_ int, cfg *config.Config) { cfg.Retain = config.Retention{Keep: 512 << 10} })
		defer c.Stop()
		n := c.Leader()
		v := n.Replica()
		require.NoError(t, enginetest.Fill(n, 1))
		offer := &wal.Offer{Bytes: 1 << 20, Meta: &raftpb.SnapshotMetadata{Index: new(uint64(1 << 20)), Term: new(uint64(9)), ConfState: v.Conf().Load()}}
		in, err := v.Log().Receive(offer)
		require.NoError(t, err)
		for range 8 {
			require.NoError(t, in.Write(make([]byte, voter.CarryChunk)))
		}
		n.FS.Room(n.FS.Used())
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		for k := range 200 { // more than one segment
			require.NoError(t, n.Put(ctx, fmt.Sprint("k", k), string(make([]byte, 1<<10))))
		}
	})
}

// stalled has the disk of the leader hang at its next write for a time, in which the loops of all
// voters stand still again and again, and returns what was logged.
func stalled(t *testing.T, hang, still time.Duration) (log string) {
	synctest.Test(t, func(t *testing.T) {
		var out logtest.Buffer
		logger := slog.New(slog.NewTextHandler(&out, nil))
		c := enginetest.New(t, 3, func(_ int, cfg *config.Config) { cfg.Logger = logger })
		defer c.Stop()
		n := c.Leader()
		require.NoError(t, enginetest.Fill(n, 1))
		var once sync.Once
		n.FS.Fault(func(op vfs.Op) error {
			if op.Kind != vfs.OpSync {
				return nil
			}
			once.Do(func() {
				for end := time.Now().Add(hang); time.Now().Before(end); time.Sleep(still) {
					for _, each := range c.Nodes {
						each.Replica().Order(func() { time.Sleep(still) })
					}
				}
				time.Sleep(10 * time.Millisecond)
			})
			return nil
		})
		ctx, cancel := enginetest.Within(2 * time.Minute)
		defer cancel()
		require.NoError(t, n.Put(ctx, "k", "v"))
		time.Sleep(time.Second)
		log = out.String()
	})
	return log
}

// After the suspend of a machine the disk was not asked for long.
func TestATimeInWhichTheProcessStoodStillIsNoSilenceOfTheDisk(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	require.NotContains(t, stalled(t, time.Minute, time.Minute), "disk")
}

func TestADiskThatHangsIsFoundOnABusyMachine(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	require.Contains(t, stalled(t, time.Second, 40*time.Millisecond), "the disk does not answer")
}
