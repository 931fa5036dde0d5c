package costtest

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam/hidden"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestUnloadingKeepsHandlesTasksAndConfigs(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		c, volatile := newChurn(t), workqueue.Config{Mode: workqueue.Volatile}
		held, heldVolatile := c.open("held", workqueue.Config{}), c.open("held volatile", volatile)
		c.durableQueue("held")
		c.durableQueue("dropped")
		c.volatileQueue("configured")
		c.runTask(c.open("finished", volatile))
		_, err := c.open("unfinished", volatile).Submit(t.Context(), 1)
		c.ok(err)
		settle(3 * time.Minute)

		require.ElementsMatch(t, []string{"held volatile", "finished", "unfinished"}, hidden.Of(c.node.Queues()).VolatileQueues())
		c.runTask(held)
		c.runTask(heldVolatile)
		c.durableQueue("dropped")
		stats, err := c.open("configured", volatile).Stats(t.Context())
		c.ok(err)
		require.Equal(t, time.Second, stats.Settings.Retention)
	})
}

func TestUnloadingOnEitherSideDoesNotStopStealing(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		cluster, cfg := nodetest.New(t, 2), workqueue.Config{Mode: workqueue.Volatile, Retention: time.Second}
		a, b := &churn{T: t, node: cluster.Node(0)}, &churn{T: t, node: cluster.Node(1)}
		for i := range 100 {
			b.open(fmt.Sprint("resident", i), workqueue.Config{})
		}
		seen := map[workqueue.TaskID]bool{}
		steal := func(name string, origin, thief *churn) {
			defer thief.handle(thief.open(name, cfg))()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			for range 10 {
				id, err := origin.open(name, cfg).Submit(ctx, 1)
				require.NoError(t, err)
				require.NotContains(t, seen, id)
				seen[id] = true
				_, err = origin.open(name, cfg).Wait(ctx, id)
				require.NoError(t, err)
			}
		}
		steal("from a", a, b)
		steal("from b", b, a)
		settle(3 * time.Minute)
		require.Empty(t, hidden.Of(b.node.Queues()).VolatileQueues())
		steal("from a", a, b)
		steal("from b", b, a)
	})
}
