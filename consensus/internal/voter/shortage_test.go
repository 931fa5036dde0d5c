package voter_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

// callSites fails each file operation once: the first time that its call stack is seen on a disk.
// A second failure would make the log sleep under its mutexes, where fake time may stand still.
type callSites struct {
	cause error

	mu     sync.Mutex
	failed map[string]bool
}

// spared reports the operations that are not retried: those before Start has returned a node, and
// the syncs of a segment that is in use.
func spared(op vfs.Op, stack string) bool {
	has := func(s string) bool { return strings.Contains(stack, s) }
	return has("bootstrap.OpenStore") || has("(*Store).Resume") ||
		op.Kind == vfs.OpSync && (has("(*segment).finish") || has("(*Log).wipe") || has("(*Log).put") && !has("makeSegment"))
}

func (s *callSites) fault(disk int) func(vfs.Op) error {
	return func(op vfs.Op) error {
		pcs := make([]uintptr, 32)
		frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs)])
		var stack strings.Builder
		for f, more := frames.Next(); more; f, more = frames.Next() {
			fmt.Fprintf(&stack, "%s:%d ", f.Function, f.Line)
		}
		site := fmt.Sprint(disk, stack.String())
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.failed[site] || spared(op, site) {
			return nil
		}
		s.failed[site] = true
		return s.cause
	}
}

func (s *callSites) requireFailedIn(t *testing.T, functions ...string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range functions {
		met := false
		for site := range s.failed {
			met = met || strings.Contains(site, f)
		}
		require.True(t, met, "no operation has failed in %s", f)
	}
}

// putOften writes one key so many times.
func putOften(t *testing.T, n *enginetest.Node, count, size int) {
	t.Helper()
	ctx, cancel := enginetest.Within(10 * time.Minute)
	defer cancel()
	for range count {
		require.NoError(t, n.Put(ctx, "k", strings.Repeat("x", size)))
	}
}

// requireHealthy waits until every node has the same state, and nothing is retried any more.
func requireHealthy(t *testing.T, c *enginetest.Cluster) {
	t.Helper()
	ctx, cancel := enginetest.Within(3 * time.Minute)
	defer cancel()
	c.Converge(ctx)
	require.Eventually(t, func() bool {
		return !slices.ContainsFunc(c.Nodes, func(n *enginetest.Node) bool { return n.Engine.Status().StorageBlocked != "" })
	}, time.Minute, time.Second)
	for _, n := range c.Nodes {
		require.NoError(t, n.Engine.Err())
	}
}

func TestAShortageAtEachFileOperationIsWaitedOut(t *testing.T) {
	testsize.Large(t)
	for _, cause := range []error{syscall.EMFILE, syscall.ENOMEM, syscall.EDQUOT}[:testsize.Pick(1, 3)] {
		t.Run(cause.Error(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sites := &callSites{cause: cause, failed: map[string]bool{}}
				c := enginetest.New(t, 4, enginetest.ShortLog, func(i int, cfg *config.Config) {
					cfg.Pace, cfg.Standbys, cfg.ReplaceAfter = config.LAN, 1, 5*time.Second
					if cfg.Expect = 3; i == 3 {
						cfg.Expect = 0
					}
					disk, _ := cfg.FS.(*vfs.Mem)
					disk.Fault(sites.fault(i))
				})
				defer c.Stop()
				writer, away := c.Nodes[0], c.Nodes[3]
				putOften(t, writer, 60, 32<<10)
				requireHealthy(t, c)

				// It is removed meanwhile, so it opens its log, drops it, and needs a snapshot.
				away.Kill()
				putOften(t, writer, 60, 32<<10)
				time.Sleep(20 * time.Second)
				c.Net.Rejoin(away.Addr)
				away.Start()
				requireHealthy(t, c)
				sites.requireFailedIn(t, "(*Bootstrapper).learn", "MarkStarted", "Renew", "DropRetired", "answerInvite", "wal.Create", "wal.Open",
					"(*Log).roll", "SaveSnapshot", "Compact", "(*carrier).carry", "Receive", "Finish", "Install", "(*Voter).swap")

				for _, n := range c.Nodes {
					n.Kill()
					n.FS.Crash()
					n.FS.Fault(nil)
				}
				for _, n := range c.Nodes {
					c.Net.Rejoin(n.Addr)
					n.Start()
				}
				putOften(t, writer, 1, 1)
				requireHealthy(t, c)
			})
		})
	}
}

func TestAShortageWhileOldEntriesAreReadIsWaitedOut(t *testing.T) {
	testsize.Large(t)
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3)
		defer c.Stop()
		lead, behind := c.Leader(), c.Follower()
		putOften(t, lead, 1, 1)
		requireHealthy(t, c)
		behind.Kill()
		putOften(t, lead, 12, 512<<10) // more than stays in memory
		sites := &callSites{cause: syscall.ENOMEM, failed: map[string]bool{}}
		lead.FS.Fault(sites.fault(0))
		c.Net.Rejoin(behind.Addr)
		behind.Start()
		requireHealthy(t, c)
		sites.requireFailedIn(t, "readBack")
	})
}

func TestAShortageIsReportedWithItsCauseAndDoesNotHoldUpClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		c := enginetest.New(t, 1, enginetest.ShortLog, func(_ int, cfg *config.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		defer c.Stop()
		n := c.Leader()
		putOften(t, n, 1, 1)
		fault, _ := failing(vfs.OpSyncDir, "raft", syscall.ENFILE)
		n.FS.Fault(fault)
		ctx, cancel := enginetest.Within(30 * time.Second)
		defer cancel()
		require.Error(t, n.Put(ctx, "k", strings.Repeat("x", 100<<10)))
		probe, stop := enginetest.Within(time.Second)
		defer stop()
		require.ErrorContains(t, n.Engine.Ready(probe), syscall.ENFILE.Error())
		s := n.Engine.Status()
		require.NoError(t, s.Err)
		require.False(t, s.DiskFull)
		require.Contains(t, s.StorageBlocked, syscall.ENFILE.Error())
		n.Stop()
		require.Equal(t, 1, strings.Count(log.String(), "storage is blocked"))
		require.NotContains(t, log.String(), "level=ERROR")

		n.FS.Fault(nil)
		n.Start()
		n.Session = 0
		putOften(t, n, 1, 1)
	})
}

func TestTheEndOfAShortageIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		c := enginetest.New(t, 1, enginetest.ShortLog, func(_ int, cfg *config.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		defer c.Stop()
		n := c.Leader()
		putOften(t, n, 1, 1)
		fault, _ := failing(vfs.OpSyncDir, "raft", syscall.ENFILE)
		n.FS.Fault(fault)
		ctx, cancel := enginetest.Within(5 * time.Second)
		defer cancel()
		require.Error(t, n.Put(ctx, "k", strings.Repeat("x", 100<<10)))
		n.FS.Fault(nil)
		time.Sleep(10 * time.Second)
		n.Stop()
		require.Equal(t, 1, strings.Count(log.String(), "storage is no longer blocked"))
	})
}

func TestAFailedSyncOfTheLogIsFatalWhateverItsError(t *testing.T) {
	for _, cause := range []error{syscall.ENOMEM, syscall.EDQUOT} {
		synctest.Test(t, func(t *testing.T) {
			c, n := alone(t)
			defer c.Stop()
			putOften(t, n, 1, 1)
			fault, met := failing(vfs.OpSync, "raft", cause)
			n.FS.Fault(fault)
			require.Error(t, enginetest.Fill(n, 1))
			require.ErrorIs(t, n.Engine.Err(), cause)
			require.EqualValues(t, 1, met.Load())
		})
	}
}

func TestAFailedSnapshotIsRetriedOnAnIdleNode(t *testing.T) {
	for kind, cause := range map[vfs.OpKind]error{vfs.OpCreate: syscall.EACCES, vfs.OpWrite: syscall.EIO, vfs.OpSync: syscall.ENOMEM, vfs.OpRename: syscall.EIO} {
		synctest.Test(t, func(t *testing.T) {
			c, n := alone(t)
			defer c.Stop()
			putOften(t, n, 10, 1)
			fault, _ := failing(kind, "snapshot.tmp", cause)
			n.FS.Fault(fault)
			putOften(t, n, 12, 1)
			time.Sleep(10 * time.Second)
			require.Contains(t, n.Engine.Status().StorageBlocked, cause.Error())
			n.FS.Fault(nil)
			time.Sleep(2 * time.Second)
			snap, err := n.Replica().Log().Snapshot()
			require.NoError(t, err)
			require.Greater(t, snap.GetMetadata().GetIndex(), uint64(20))
			requireHealthy(t, c)
		})
	}
}
