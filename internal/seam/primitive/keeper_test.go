package primitive_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestKeeperHidesOnlyUnobservedReadsFromHooks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type marked struct{}
		var calls atomic.Int32
		count := func(ctx context.Context, _ observe.Call) func(error) {
			if ctx.Value(marked{}) != nil {
				calls.Add(1)
			}
			return nil
		}
		c := nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) {
			cfg.Hooks = []observe.Hooks{{Call: count}}
		}))
		ctx, keeper := context.WithValue(t.Context(), marked{}, true), primitive.Keeper(c.Node(0))

		_, err := ask.Ping().From(ctx, keeper.Unobserved)
		require.NoError(t, err)
		require.Zero(t, calls.Load())

		_, err = ask.Ping().From(ctx, keeper)
		require.NoError(t, err)
		require.EqualValues(t, 1, calls.Load())
	})
}
