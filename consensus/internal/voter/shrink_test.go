package voter_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

const (
	bulkRecords   = 25
	bulkBytes     = 30 << 10
	shrunkBytes   = 200 << 10
	shrinkEntries = 200
)

// shrinking is a cluster whose state is several times what its log retains.
type shrinking struct {
	*enginetest.Cluster
	caller *enginetest.Node
}

func runShrinking(t *testing.T, name string, test func(*shrinking), change ...func(int, *config.Config)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			c := &shrinking{Cluster: enginetest.New(t, 3, append([]func(int, *config.Config){func(_ int, cfg *config.Config) {
				cfg.Pace = config.Pace{Tick: 250 * time.Millisecond, Heartbeat: 2, Election: 8, DiskStall: time.Second}
				cfg.Retain = config.Retention{Entries: shrinkEntries, Snapshot: 256 << 10, Trail: 32 << 10, Keep: 1 << 20}
			}}, change...)...)}
			defer c.Stop()
			c.caller = c.Leader()
			c.do(command.OpBounds, &command.Bounds{Events: 1})
			test(c)
		})
	})
}

func (c *shrinking) do(op command.Op, body command.Message) {
	r, err := c.caller.Do(c.T.Context(), op, body)
	require.NoError(c.T, err)
	require.Equal(c.T, command.OK, r.Code, "%s", r.Body)
	time.Sleep(100 * time.Millisecond) // a follower that lags writes one frame larger than the whole trail
}

func (c *shrinking) allKeys(op command.KeyOp) {
	for i := range bulkRecords {
		op.Key = fmt.Sprint(i)
		c.do(command.OpTxn, &command.Txn{Ops: []command.KeyOp{op}})
	}
}

func (c *shrinking) fill(ttl time.Duration) {
	c.allKeys(command.KeyOp{Kind: command.KeyPut, Value: make([]byte, bulkBytes), TTL: uint64(ttl)})
	require.Greater(c.T, c.stored(c.caller), int64(3*shrunkBytes))
}

func (c *shrinking) fillAndDelete() {
	c.fill(0)
	c.allKeys(command.KeyOp{Kind: command.KeyDelete})
}

// stored returns the bytes of a node's snapshot and log.
func (c *shrinking) stored(n *enginetest.Node) int64 {
	_, r, err := n.Replica().Log().OpenSnapshot()
	require.NoError(c.T, err)
	size, err := r.Bytes()
	require.NoError(c.T, err)
	require.NoError(c.T, r.Close())
	return size + n.Replica().Log().Bytes()
}

func (c *shrinking) requireShrunkAfter(d time.Duration) {
	time.Sleep(d)
	for _, n := range c.Nodes {
		require.Less(c.T, c.stored(n), int64(shrunkBytes), n.Config.Name)
	}
}

func (c *shrinking) requireNoSnapshot(during func()) {
	began := time.Now()
	during()
	for _, n := range c.Nodes {
		require.True(c.T, n.Replica().LastSnapshot().Before(began), n.Config.Name)
	}
}

func TestStorageShrinksWithTheState(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const idle = 30 * time.Second
	deleted := func(c *shrinking) {
		c.fillAndDelete()
		c.requireShrunkAfter(idle)
		c.requireNoSnapshot(func() { time.Sleep(idle) })
	}
	runShrinking(t, "deleted keys", deleted)
	// Such a replica stores a copy of its state only below Retain.Snapshot.
	runShrinking(t, "without a directory", deleted, func(_ int, cfg *config.Config) { cfg.Dir, cfg.FS, cfg.Retain.Snapshot = "", nil, 1<<20 })
	runShrinking(t, "only in the log", deleted, func(_ int, cfg *config.Config) { cfg.Retain.Snapshot = 1 << 20 })
	runShrinking(t, "expired keys", func(c *shrinking) {
		c.fill(5 * time.Second)
		c.requireShrunkAfter(5*time.Second + idle)
	})
	runShrinking(t, "a deleted queue", func(c *shrinking) {
		for range bulkRecords {
			c.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: make([]byte, bulkBytes)}}})
		}
		c.do(command.OpDeleteQueue, &command.DeleteQueue{Queue: "q", Force: true})
		c.requireShrunkAfter(idle)
	})
	runShrinking(t, "a small restore", func(c *shrinking) {
		c.fill(0)
		backup, err := machine.New().IntoBackup(machine.Destination{})
		require.NoError(c.T, err)
		for piece := range machine.Pieces(backup) {
			c.do(command.OpRestore, piece)
		}
		c.requireShrunkAfter(idle)
	})
	runShrinking(t, "across a restart", func(c *shrinking) {
		c.fillAndDelete()
		c.Stop()
		for _, n := range c.Nodes {
			n.Start()
		}
		c.Leader()
		c.requireShrunkAfter(idle)
	})
	runShrinking(t, "once a follower is back", func(c *shrinking) {
		away := c.Others(c.caller)[0]
		away.Stop()
		c.fillAndDelete()
		time.Sleep(idle)
		require.Greater(c.T, c.stored(c.caller), int64(3*shrunkBytes), "the leader keeps what the follower lacks")
		away.Start()
		time.Sleep(idle)
		require.Less(c.T, c.stored(c.caller), int64(shrunkBytes))
	})
	runShrinking(t, "under load", func(c *shrinking) {
		c.fillAndDelete()
		for range shrinkEntries * 2 / 3 {
			require.NoError(c.T, c.caller.Put(c.T.Context(), "k", "v"))
		}
		c.requireShrunkAfter(5 * time.Second)
	})
}

func TestAStateThatRefillsCausesNoExtraSnapshot(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	runShrinking(t, "keys", func(c *shrinking) {
		c.requireNoSnapshot(func() {
			for range 2 {
				c.fillAndDelete()
				time.Sleep(12 * time.Second)
			}
		})
	}, func(_ int, cfg *config.Config) { cfg.Retain.Snapshot, cfg.Retain.Keep = 1550<<10, 2<<20 })
}
