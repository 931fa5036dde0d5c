package saga_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// backlog starts runs until the store refuses one, and returns how many.
func backlog(t *testing.T, s *saga.Saga[string]) (runs int) {
	for ; ; runs++ {
		if err := s.Start(t.Context(), fmt.Sprint(runs), ""); err != nil {
			require.ErrorIs(t, err, consensus.ErrOverloaded)
			require.Greater(t, runs, 10)
			return runs
		}
	}
}

// useHeadroom leaves less than 1 KiB of the headroom for work, as a much larger backlog would.
func useHeadroom(t *testing.T, n *node.Node) {
	for i, size := 0, 1<<20; size >= 512; i++ {
		if _, err := n.KV("filler/").Put(callctx.WithWorkHeadroom(t.Context()), fmt.Sprint(i), make([]byte, size)); err != nil {
			require.ErrorIs(t, err, consensus.ErrOverloaded)
			size /= 2
		}
	}
}

func TestABacklogThatFillsTheStoreIsWorkedOff(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, beyondHeadroom := range []bool{false, true} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitKeyBytes, 8<<10))
			grow := func(_ context.Context, c saga.Call, state *string) error {
				if *state += strings.Repeat("x", 4000); c.Attempt == 1 {
					return workqueue.RetryAfter(time.Second, errDown)
				}
				return nil
			}
			sc := script{hooks: map[string]hook{"a": grow, "b": grow}}
			steps := sc.steps("ab")
			steps[1].Delay = time.Second
			s, err := saga.Open(n, "orders", saga.Config{Retain: 15 * time.Second}, steps...)
			require.NoError(t, err)
			runs := backlog(t, s)
			if beyondHeadroom {
				useHeadroom(t, n)
			}
			require.NoError(t, saga.Inspect(n).Abort(t.Context(), "orders", "0", strings.Repeat("why", 300)))
			handle(t, s, 8)
			for began := time.Now(); len(unfinished(t, s)) > 0; time.Sleep(5 * time.Second) {
				require.Less(t, time.Since(began), 3*time.Minute)
			}
			require.Len(t, sc.calls(), 4*(runs-1)+1)
		})
	}
}

func TestRunsThatCannotBeMarkedAsStuckHoldUpNoOthers(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, n *node.Node) {
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitKeyBytes, 8<<10))
		s := open(t, n, saga.Step[string]{Name: "a", Final: true, Attempts: 1, Do: func(_ context.Context, c saga.Call, _ *string) error {
			if c.Key == saga.CallKey("orders", "10", "a") {
				return nil
			}
			return errDown
		}})
		runs := backlog(t, s)
		useHeadroom(t, n)
		handle(t, s, 1)
		require.Equal(t, saga.Done, wait(t, s, "10").Status)
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitKeyBytes, 1<<30))
		for i := range runs {
			if i != 10 {
				require.Contains(t, wait(t, s, fmt.Sprint(i)).Err, errDown.Error())
			}
		}
	})
}
