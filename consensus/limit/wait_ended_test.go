package limit_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestWaitTakesNoLeasedTokenAfterItsContextHasEnded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Single(t).Limiter("api", limit.Limit{Rate: 1000})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range 50 {
			require.NoError(t, l.Wait(ctx, "k", 1))
		}

		cancel()
		err := l.Wait(ctx, "k", 1)
		require.ErrorIs(t, err, limit.ErrLimited)
		require.ErrorIs(t, err, context.Canceled)

		require.NoError(t, l.Wait(t.Context(), "k", 1), "the next caller gets its turn")
	})
}
