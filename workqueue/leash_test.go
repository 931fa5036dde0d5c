package workqueue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCancelReachesTheHandlerOnAThiefsNode(t *testing.T) {
	for _, lossy := range []float64{0, 0.3} {
		bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
			runs := newRuns()
			ends := make(chan error, 100)
			_, stop := serve(t, nodes[1:], Config{Mode: Volatile}, 2, func(n string) Handler[load] {
				return func(ctx context.Context, task *Task[load]) error {
					err := runs.handler(n, time.Hour)(ctx, task)
					ends <- err
					return err
				}
			})
			defer stop()
			q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
			require.NoError(t, err)
			ids := submitAll(t, q, 10)
			pass(5 * time.Second)
			require.Equal(t, 2, runs.startedOn("n1"))
			w.set(func() { w.lossy = lossy })
			for _, id := range ids {
				require.NoError(t, q.Cancel(t.Context(), id, "no more"))
			}
			pass(time.Minute)
			for range 2 {
				require.ErrorIs(t, <-ends, ErrCancelled)
			}
			require.Equal(t, 2, runs.startedOn("n1"), "what had not started never does")
			require.Zero(t, runs.runningOn("n1"))
			w.set(func() { w.lossy = 0 })
		})
	}
}

// A chunk of tasks waits at a thief when they are cancelled.
func TestACancelledTaskThatWaitsAtAThiefIsNotStarted(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		runs := newRuns()
		work := func(ctx context.Context, task *Task[load]) error {
			d := time.Microsecond
			if task.Payload.N >= 1000 {
				d = 100 * time.Millisecond
			}
			return runs.handler("n1", d)(ctx, task)
		}
		_, stop := serve(t, nodes[1:], Config{Mode: Volatile}, 1, func(string) Handler[load] { return work })
		defer stop()
		q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		for _, id := range submitAll(t, q, 1000) { // it learns that tasks are short, and fetches many ahead
			_, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
		}
		var ids []TaskID
		for k := range 100 {
			id, err := q.Submit(t.Context(), load{1000 + k})
			require.NoError(t, err)
			ids = append(ids, id)
		}
		pass(50 * time.Millisecond)
		st, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Greater(t, st.Running, 10, "vacuous")
		for _, id := range ids {
			require.NoError(t, q.Cancel(t.Context(), id, "no more"))
		}
		pass(time.Minute)
		require.Less(t, runs.startedOn("n1"), 1005, "one, and what began while the news was on its way")
	})
}

type key struct{}
