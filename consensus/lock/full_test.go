package lock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestDowngradeUsesHeadroomAndReleasesTheLockWhenNoneIsLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const answers, latency = 200, time.Millisecond
		c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: latency}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n, other := c.Node(0), c.Node(1)
		first, err := n.RWMutex("first").Lock(ctx)
		require.NoError(t, err)
		second, err := n.RWMutex("second").Lock(ctx)
		require.NoError(t, err)
		for range answers { // the cluster keeps the answer of an abandoned call for Retry
			brief, stop := context.WithTimeout(ctx, latency)
			_, err = n.Counter("ballast").Add(brief, 1)
			stop()
			require.ErrorIs(t, err, consensus.ErrUnknown)
		}
		time.Sleep(100 * latency)

		require.NoError(t, other.Admin().SetLimit(ctx, node.LimitSessionAnswers, answers))
		_, err = n.Mutex("new").TryLock(ctx)
		require.ErrorIs(t, err, consensus.ErrOverloaded)
		read, err := n.RWMutex("first").Downgrade(ctx, first)
		require.NoError(t, err)

		require.NoError(t, other.Admin().SetLimit(ctx, node.LimitSessionAnswers, answers/2))
		_, err = n.RWMutex("second").Downgrade(ctx, second)
		require.ErrorIs(t, err, consensus.ErrOverloaded)
		require.NotErrorIs(t, err, lock.ErrLost)
		require.ErrorContains(t, err, string(node.LimitSessionAnswers))
		require.False(t, second.Valid())
		_, err = other.RWMutex("second").Lock(ctx)
		require.NoError(t, err)
		require.NoError(t, read.Verify(ctx), "the session and its other holds continue")
	})
}
