package nodetest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// atPace runs f with a cluster of each pace whose configurations say nothing else.
func atPace(t *testing.T, f func(t *testing.T, c *nodetest.Cluster, least time.Duration)) {
	for pace, least := range map[node.Pace]time.Duration{node.LAN: 3 * time.Second, node.Fast: time.Second, node.WAN: 15 * time.Second} {
		t.Run(fmt.Sprint(pace), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f(t, nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Pace = pace })), least)
			})
		})
	}
}

func TestDefaultsWorkAtEveryPace(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	atPace(t, func(t *testing.T, c *nodetest.Cluster, _ time.Duration) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		q := handle(t, c.Node(0), workqueue.Config{}, workqueue.Workers{N: 1}, func(context.Context, *workqueue.Task[int]) error { return nil })
		id, err := q.Submit(ctx, 1)
		require.NoError(t, err)
		_, err = q.Wait(ctx, id)
		require.NoError(t, err)
		require.NoError(t, c.Node(1).Mutex("m").Do(ctx, func(context.Context, *lock.Hold) error { return nil }))
		require.NoError(t, c.Node(1).Latch("l", 1).CountDown(ctx))
		r, err := c.Node(2).Limiter("r", limit.Limit{Rate: 1}).Allow(ctx, "k", 1)
		require.NoError(t, err)
		require.True(t, r.OK)
	})
}

// What hangs on a lease of its own is told at once that it is too short: a try that is made
// again and again would look like a cluster without work.
func TestALeaseThatNoChangeOfLeaderLeavesAliveIsRefused(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	atPace(t, func(t *testing.T, c *nodetest.Cluster, least time.Duration) {
		n := c.Node(0)
		_, err := workqueue.Open[int](n, "q", workqueue.Config{Lease: least - 1})
		var bad *workqueue.InvalidError
		require.ErrorAs(t, err, &bad)
		require.Equal(t, "Lease", bad.What)
		require.ErrorContains(t, err, fmt.Sprint("at least ", least))
		_, err = workqueue.Open[int](n, "volatile", workqueue.Config{Mode: workqueue.Volatile, Lease: least - 1})
		require.NoError(t, err, "nothing there hangs on a lease")

		_, err = n.Mutex("m").Lock(t.Context(), lock.WithTTL(least-1))
		require.ErrorIs(t, err, consensus.ErrInvalid)
		err = n.Election("e").Run(t.Context(), func(context.Context, *election.Leadership) error { return nil }, election.WithTTL(least-1))
		require.ErrorIs(t, err, consensus.ErrInvalid)
		_, err = n.Session(t.Context(), least-1)
		require.ErrorIs(t, err, consensus.ErrInvalid)

		handle(t, n, workqueue.Config{Lease: least}, workqueue.Workers{N: 1}, func(context.Context, *workqueue.Task[int]) error { return nil })
		h, err := n.Mutex("m").Lock(t.Context(), lock.WithTTL(least))
		require.NoError(t, err)
		require.NoError(t, h.Unlock(t.Context()))
	})
}
