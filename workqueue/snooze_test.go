package workqueue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// A long task that is done slice by slice. Each of its nodes ends one slice, and dies in the next.
func TestASnoozeWithoutADelayEndsARowOfLosses(t *testing.T) {
	testsize.Medium(t)
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		submitAll(t, q, 1)
		for boot := range uint64(6) {
			n := w.node("victim", boot+1)
			ran := make(chan struct{}, 9)
			_, stop := serve(t, []*node{n}, Config{Mode: mode}, 1, func(string) Handler[load] {
				return func(ctx context.Context, _ *Task[load]) error {
					if ran <- struct{}{}; len(ran) > 1 {
						<-ctx.Done()
					}
					return Snooze(0)
				}
			})
			pass(30 * time.Second)
			n.kill()
			stop()
			require.Len(t, ran, 2, "after %d losses", boot)
		}
	})
}
