package saga_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestThousandsOfRunsThatFillTheStoreFinish(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, growth := range map[string]int{"small states": 50, "large states": 4000} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *node.Node) {
				require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitKeyBytes, 1<<20))
				var calls atomic.Int64
				grow := func(_ context.Context, _ saga.Call, state *string) error {
					calls.Add(1)
					*state += strings.Repeat("x", growth)
					return nil
				}
				s, err := saga.Open(n, "orders", saga.Config{Retain: 15 * time.Second},
					saga.Step[string]{Name: "a", Do: grow}, saga.Step[string]{Name: "b", Do: grow, Delay: time.Second}, saga.Step[string]{Name: "c", Do: grow})
				require.NoError(t, err)
				runs := backlog(t, s)
				require.Greater(t, runs, 2000)
				handle(t, s, 64)
				for left := runs; left > 0; {
					time.Sleep(time.Minute)
					before := left
					left = len(unfinished(t, s))
					t.Logf("%d of %d runs are unfinished after %d calls", left, runs, calls.Load())
					require.Less(t, left, before)
				}
				require.EqualValues(t, 3*runs, calls.Load())
			})
		})
	}
}
