package access_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestTheCertificateOfAClientGivesItsNameAndItsRole(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		client := c.Node(unguarded) // only the members can refuse its calls
		require.Equal(t, "n4", client.Name())
		for m := range client.Members() {
			require.NotEqual(t, client.Name(), m.Name)
		}
		require.NoError(t, errOf(must(workqueue.Open[int](client, "app/mail", workqueue.Config{})).Submit(ctx, 1)))
		denied := errOf(must(workqueue.Open[int](client, "billing", workqueue.Config{})).Submit(ctx, 1))
		require.NotNil(t, requireDenied(t, denied, "a queue outside its prefix"))
	}, nodetest.Configure(func(i int, c *node.Config) { c.ClientOnly = i == unguarded }))
}

func TestOnlyAClientsNewerScheduleTicksUntilTheClientHasGone(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, _ context.Context, c *nodetest.Cluster) {
		register := func(n *node.Node, every time.Duration) *atomic.Int32 {
			ticks, q := new(atomic.Int32), must(workqueue.Open[int32](n, "app/digests", workqueue.Config{}))
			require.NoError(t, q.Cron(t.Context(), "digest", workqueue.Every(every), func(time.Time) int32 { return ticks.Add(1) }, workqueue.RunOnce))
			return ticks
		}
		// Neither node may list the sessions.
		older, newer := register(c.Node(app), 7*time.Second), register(c.Node(unguarded), 10*time.Second)
		must(c.Node(unguarded).Session(t.Context(), time.Hour))
		before := older.Load()
		time.Sleep(31 * time.Second)
		require.Equal(t, before, older.Load())
		require.GreaterOrEqual(t, newer.Load(), int32(3))

		c.Crash(unguarded)
		time.Sleep(85 * time.Second)
		require.Greater(t, older.Load(), before, "the long session does not hold the schedule")
	}, nodetest.Configure(func(i int, c *node.Config) { c.ClientOnly = i == unguarded }))
}
