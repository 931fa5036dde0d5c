package nodetest_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestLeaveReturnsAtItsDeadlineOnAHungDisk(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const timeout = 20 * time.Second
	for name, test := range map[string]struct {
		size, afterLeader int
		leave             func(*node.Node, context.Context) error
	}{
		"the only voter": {1, 0, (*node.Node).Leave},
		"the leader":     {3, 0, (*node.Node).Leave},
		"a follower":     {3, 1, (*node.Node).Leave},
		"decommission":   {3, 1, (*node.Node).Decommission},
	} {
		t.Run(name, func(t *testing.T) {
			store := backup.Dir(t.TempDir())
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, test.size, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Backups.Store = store }))
				i := (c.Index(c.WaitLeader(t.Context())) + test.afterLeader) % test.size
				n := c.Node(i)
				require.NoError(t, errorOf(n.Mutex("held").Lock(t.Context())))
				require.NoError(t, errorOf(n.KV("").Put(t.Context(), "kept", nil)))
				hung, release := context.WithTimeout(t.Context(), 3*timeout)
				defer release()
				c.Disk(i).Fault(func(vfs.Op) error { <-hung.Done(); return nil })

				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				began := time.Now()
				var callers sync.WaitGroup
				var errs [2]error
				for caller := range errs {
					callers.Go(func() { errs[caller] = test.leave(n, ctx) })
				}
				callers.Wait()
				require.Equal(t, timeout, time.Since(began))
				for _, err := range errs {
					require.ErrorIs(t, err, context.DeadlineExceeded)
					require.ErrorContains(t, err, "whether its disk hangs")
				}

				release()
				require.NoError(t, n.Close())
				c.Restart(i)
				require.NoError(t, errorOf(c.Node(i).KV("").Get(t.Context(), "kept")))
			})
		})
	}
}

func TestACancelledLeaveStillWaitsForASlowDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 1)
		require.NoError(t, errorOf(c.Node(0).Mutex("held").Lock(t.Context())))
		answers := time.Now().Add(5 * time.Second)
		c.Disk(0).Fault(func(vfs.Op) error { time.Sleep(time.Until(answers)); return nil })
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, c.Node(0).Leave(ctx), context.Canceled)
		require.False(t, time.Now().Before(answers))
		c.Restart(0)
	})
}

func TestACancelledLeaveKeepsItsDeadlineOnAHungDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 1)
		require.NoError(t, errorOf(c.Node(0).Mutex("held").Lock(t.Context())))
		c.Disk(0).Fault(func(vfs.Op) error { <-t.Context().Done(); return nil })
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		time.AfterFunc(2*time.Second, cancel)
		require.ErrorContains(t, c.Node(0).Leave(ctx), "whether its disk hangs")
		require.Equal(t, 5*time.Second, time.Since(began))
	})
}
