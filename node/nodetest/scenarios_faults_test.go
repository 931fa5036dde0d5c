package nodetest_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// breakage is one kind of operation on files of one kind that fails from now on.
type breakage struct {
	kind vfs.OpKind
	name string // part of the path
}

func (b breakage) String() string { return fmt.Sprint(b.kind, " ", b.name) }

// fail lets the operations fail and counts them.
func (b breakage) fail(disk *vfs.Mem, err error) *atomic.Int64 {
	met := new(atomic.Int64)
	disk.Fault(func(op vfs.Op) error {
		if op.Kind != b.kind || !strings.Contains(op.Name, b.name) {
			return nil
		}
		met.Add(1)
		return err
	})
	return met
}

// ofAppends are the operations of a log that is written to, segments that end included.
var ofAppends = []breakage{
	{vfs.OpWrite, "raft/"}, {vfs.OpSync, "raft/"}, {vfs.OpCreate, "segment.tmp"}, {vfs.OpResize, "segment.tmp"},
	{vfs.OpRename, "segment.tmp"}, {vfs.OpSyncDir, "raft"},
}

// requireBroken wants the node to say what is wrong, and to be a client still.
func requireBroken(t *testing.T, c *nodetest.Cluster, who int, cause error, msg string) {
	t.Helper()
	s, err := c.Node(who).Status(t.Context())
	require.NoError(t, err)
	require.ErrorIs(t, s.Err, cause, msg)
	require.ErrorContains(t, s.Err, "/data/consensus/raft", msg)
	require.ErrorIs(t, c.Node(who).Ready(t.Context()), cause, msg)
	require.NotEqual(t, c.Node(who).Name(), s.Leader, msg)
	for i := range 3 {
		if i == who {
			continue
		}
		s, err := c.Node(i).Status(t.Context())
		require.NoError(t, err)
		require.NoError(t, s.Err, msg)
		require.NotEqual(t, c.Node(who).Name(), s.Leader, msg)
		require.NoError(t, c.Node(i).Ready(t.Context()), msg)
	}
}

// EIO, or a file system that the kernel has made read-only: this opening of the log has
// ended, and says so; the office goes to another; the node is a client from then on.
func TestAnyFailingWriteEndsTheReplicaAndNothingElse(t *testing.T) {
	testsize.Large(t)
	for i, b := range append(ofAppends, ofAppends[0]) {
		cause := syscall.EIO
		if i == len(ofAppends) {
			cause = syscall.EROFS
		}
		synctest.Test(t, func(t *testing.T) {
			msg := fmt.Sprint(b, ": ", cause)
			c := nodetest.New(t, 3)
			lead := index(c, 3, c.WaitLeader(t.Context()))
			who := (lead + i%2) % 3 // the leader, or another
			h, err := c.Node(who).Mutex("m").Lock(t.Context())
			require.NoError(t, err)
			met := b.fail(c.Disk(who), cause)
			value := make([]byte, 900<<10)
			slowest := time.Duration(0)
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			for k := range 12 { // more than a segment
				began := time.Now()
				_, err := c.Node(k%3).KV("").Put(ctx, fmt.Sprint("k", k), value)
				require.NoError(t, err, msg)
				slowest = max(slowest, time.Since(began))
			}
			// A disk that says no is not waited for as one that says nothing is.
			require.Less(t, slowest, 400*time.Millisecond, msg)
			require.EqualValues(t, 1, met.Load(), "%s: nothing is tried twice", msg)
			requireBroken(t, c, who, cause, msg)
			require.True(t, h.Valid(), "the session goes on through the others")
			require.NoError(t, h.Unlock(t.Context()))
			c.Kill(who) // closes without an error, though the disk is still broken
			c.Disk(who).Crash()
			c.Disk(who).Fault(nil)
			c.Restart(who)
			for k := range 12 {
				_, err := c.Node(who).KV("").Get(t.Context(), fmt.Sprint("k", k))
				require.NoError(t, err, msg)
			}
			require.NoError(t, c.Node(who).Ready(t.Context()))
			sameState(t, c, 0, 1, 2)
		})
	}
}

// The first promise, the decision, the log and the mark that raft has begun each meet a
// full disk. Nothing is promised that is not written, and nobody gives up.
func TestAFullDiskDelaysTheFoundingAndNoMore(t *testing.T) {
	testsize.Large(t)
	full := []breakage{
		{vfs.OpCreate, "identity"}, {vfs.OpWrite, "identity"}, {vfs.OpSync, "identity"},
		{vfs.OpCreate, "snapshot.tmp"}, {vfs.OpWrite, "snapshot.tmp"}, {vfs.OpResize, "segment.tmp"},
	}
	for _, b := range full {
		for skip := range int64(2) { // the second identity is the decision
			synctest.Test(t, func(t *testing.T) {
				msg := fmt.Sprint(b, " after ", skip)
				c := nodetest.Empty(t, 3)
				met := new(atomic.Int64)
				c.Disk(0).Fault(func(op vfs.Op) error {
					if op.Kind == b.kind && strings.Contains(op.Name, b.name) && met.Add(1) > skip {
						return syscall.ENOSPC
					}
					return nil
				})
				for i := range 3 {
					require.NoError(t, c.Begin(t.Context(), i))
				}
				time.Sleep(20 * time.Second)
				c.Disk(0).Fault(nil)
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				for i := range 3 {
					require.NoError(t, c.Node(i).Ready(ctx), "%s: n%d", msg, i)
				}
				_, err := c.Node(0).KV("").Put(ctx, "k", nil)
				require.NoError(t, err)
				time.Sleep(3 * time.Second)
				sameState(t, c, 0, 1, 2)
			})
		}
	}
}

// What a start writes first is its number: without it there is no start.
func TestAStartOnADiskThatCannotBeWrittenSaysSo(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, cause := range []syscall.Errno{syscall.EROFS, syscall.ENOSPC, syscall.EIO, syscall.EACCES} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3)
			h, err := c.Node(0).Mutex("m").Lock(t.Context())
			require.NoError(t, err)
			c.Kill(0)
			before, err := vfs.ReadFile(c.Disk(0), "/data/node.json")
			require.NoError(t, err)
			c.Disk(0).Fault(func(op vfs.Op) error {
				if op.Kind > vfs.OpLook && op.Kind != vfs.OpMkdir {
					return cause
				}
				return nil
			})
			for range 3 {
				err = c.Begin(t.Context(), 0)
				require.ErrorIs(t, err, cause)
				require.ErrorContains(t, err, "/data")
			}
			now, err := vfs.ReadFile(c.Disk(0), "/data/node.json")
			require.NoError(t, err)
			require.Equal(t, before, now)
			c.Disk(0).Fault(nil)
			c.Restart(0)
			next, err := c.Node(0).Mutex("m").Lock(t.Context())
			require.NoError(t, err)
			require.Equal(t, h.Token()+1, next.Token())
			sameState(t, c, 0, 1, 2)
		})
	}
}

// 200 ms for each sync is slow and no fault: nobody is replaced for it.
func TestSlowDisksCauseNoElections(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		c.WaitLeader(t.Context())
		slow := func(op vfs.Op) error {
			if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
				time.Sleep(200 * time.Millisecond)
			}
			return nil
		}
		for i := range 3 {
			c.Disk(i).Fault(slow)
		}
		before, err := c.Node(0).Status(t.Context())
		require.NoError(t, err)
		value := make([]byte, 100<<10)
		done := make(chan error)
		for w := range 8 {
			go func() {
				for k := range 30 {
					if _, err := c.Node(w%3).KV("").Put(t.Context(), fmt.Sprint(w, "/", k%5), value); err != nil {
						done <- err
						return
					}
				}
				done <- nil
			}()
		}
		for range 8 {
			require.NoError(t, <-done)
		}
		after, err := c.Node(0).Status(t.Context())
		require.NoError(t, err)
		require.Equal(t, before.Term, after.Term)
		require.Equal(t, before.Leader, after.Leader)
		for i := range 3 {
			c.Disk(i).Fault(nil)
		}
		sameState(t, c, 0, 1, 2)
	})
}

// Nothing but the speed hangs on how far the nodes are from each other: here as far as
// Europe from Australia, at the pace for one site.
func TestNodesThatAreFarFromEachOtherReadAndLock(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(expect3))
		c.Network().SetAll(memnet.Rule{Delay: 150 * time.Millisecond})
		time.Sleep(5 * time.Second)
		for i := range 4 {
			put(t, c.Node(i), "k", fmt.Sprint(i))
			require.Equal(t, fmt.Sprint(i), get(t, c.Node((i+1)%4), "k"))
			began := time.Now()
			require.Equal(t, fmt.Sprint(i), get(t, c.Node(i), "k"))
			require.Less(t, time.Since(began), 2*time.Second)
			h, err := c.Node(i).Mutex("m").Lock(t.Context())
			require.NoError(t, err)
			require.NoError(t, h.Unlock(t.Context()))
		}
	})
}
