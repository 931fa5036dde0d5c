package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// What is said at node.Pace, at its limit.
func TestEachPaceBearsTheWayThatItPromises(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for pace, way := range map[node.Pace]time.Duration{
		node.Fast: 75 * time.Millisecond, node.LAN: 300 * time.Millisecond, node.WAN: 600 * time.Millisecond,
	} {
		t.Run(pace.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: way / 2}), nodetest.Configure(func(_ int, c *node.Config) { c.Pace = pace }))
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				h, err := c.Node(0).Mutex("m").Lock(ctx)
				require.NoError(t, err)
				require.NoError(t, h.Unlock(ctx))
				c.Crash(c.Index(c.WaitLeader(ctx)))
				start := time.Now()
				c.WaitLeader(ctx)
				t.Logf("the next leader after %v", time.Since(start))
			})
		})
	}
}

// A voter at another pace takes the leader for dead, or is taken for dead by it.
func TestNodesOfDifferentPaceDoNotFoundAndSayWhy(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.Empty(t, 3, nodetest.Configure(func(i int, cfg *node.Config) {
			if i == 0 {
				cfg.Pace = node.Fast
			}
		}))
		for i := range 3 {
			require.NoError(t, c.Begin(t.Context(), i))
		}
		for i, says := range []string{"declares another Expect, Voters or Pace than ours (3, 3, Fast)", "n0 declares another"} {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			require.ErrorContains(t, c.Node(i).Ready(ctx), says)
			cancel()
		}
	})
}
