package nodetest_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/history"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// A lease ends for its owner before it ends in the cluster. Random faults rarely place calls between
// the two moments, so this test does.
func TestHistoriesCoverTheTimeBetweenLossAndExpiry(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	elections, locks := &contest{}, &contest{}
	synctest.Test(t, func(t *testing.T) {
		elections.T, locks.T = t, t
		c := nodetest.New(t, 4, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.SessionTTL, cfg.NonVoter, cfg.Expect = 30*time.Second, i == 3, 3
		}))
		owner, other := c.Node(3), c.Node(0)
		locks.base = numbertest.Base(t, other)
		elections.base = locks.base
		rng := rand.New(rand.NewPCG(1, 1))
		locks.take("l", ask{"write", 1}, rng, func(ctx context.Context) (held, error) {
			h, err := owner.Mutex("l").Lock(ctx)
			require.NoError(t, err)
			elections.take("e", ask{"campaign", 1}, rng, func(ctx context.Context) (held, error) {
				leadership, err := elections.campaign(ctx, owner.Election("e"), "e", 1)
				require.NoError(t, err)
				c.Isolate(3)
				<-h.Context().Done()
				return leadership, nil
			})
			return holding(h, nil)
		})

		require.True(t, elections.readLeader(other.Election("e"), "e", 2))
		locks.take("l", ask{"write", 2}, rng, func(ctx context.Context) (held, error) {
			h, err := other.Mutex("l").TryLock(ctx)
			require.ErrorIs(t, err, lock.ErrLocked)
			return holding(h, err)
		})
	})
	require.NoError(t, history.Search(&elections.log, history.MaxSteps, seat{}, seat.step))
	require.NoError(t, history.Search(&locks.log, history.MaxSteps, shared{}, shared.step))
}
