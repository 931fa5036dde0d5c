package workqueue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func retryAtOnce(int, error) time.Duration { return 0 }

func submitLoad(t *testing.T, q *Queue[load], n int, opts ...TaskOption) TaskID {
	t.Helper()
	id, err := q.Submit(t.Context(), load{n}, opts...)
	require.NoError(t, err)
	return id
}

func requireEnd(t *testing.T, q *Queue[load], id TaskID, state string, attempts int) Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	r, err := q.Wait(ctx, id)
	require.NoError(t, err)
	require.Equal(t, []any{state, attempts}, []any{r.State, r.Attempts}, r.Err)
	return r
}

func TestAHungHandlerIsReplacedUntilItReturns(t *testing.T) {
	t.Parallel()
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		hanging, release := context.WithCancel(t.Context())
		qs, stop := serve(t, nodes, Config{Mode: mode, Backoff: retryAtOnce}, 2, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				if task.Payload.N == 1 {
					<-hanging.Done()
				}
				return nil
			}
		})
		defer stop()
		defer release()
		q := qs[0]
		timed := submitLoad(t, q, 1, Timeout(time.Second), MaxAttempts(5))
		pass(time.Minute)
		requireEnd(t, q, submitLoad(t, q, 0), "done", 1)
		if mode == Durable {
			require.Contains(t, requireEnd(t, q, timed, "dead", 5).Err, ErrTimeout.Error(), "hanging costs only attempts")
		}

		cancelled := submitLoad(t, q, 1)
		pass(time.Second)
		require.NoError(t, q.Cancel(t.Context(), cancelled, "it hangs"))
		requireEnd(t, q, submitLoad(t, q, 0), "done", 1)

		release()
		pass(time.Second)
		require.Equal(t, []int{2, 2}, []int{q.executor.WorkerCount(), q.executor.Capacity()})
		requireEnd(t, q, submitLoad(t, q, 0), "done", 1)
	})
}
