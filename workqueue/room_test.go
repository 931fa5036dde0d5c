package workqueue

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestAnIdleQueueForgetsItsResults(t *testing.T) {
	testsize.Medium(t)
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		runs := newRuns()
		qs, stop := serve(t, nodes, Config{Mode: Volatile, Retention: time.Minute}, 4, func(n string) Handler[load] { return runs.handler(n, 0) })
		defer stop()
		submitAll(t, qs[0], 100)
		pass(3 * time.Minute)
		s, err := qs[0].Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, Stats{Succeeded: 100, Settings: Settings{MaxReady: 1_000_000, Retention: time.Minute, DeadRetention: 14 * 24 * time.Hour}}, s)
	})
}

func TestWhatATaskTookIsFreeWhenItHasEnded(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		qs, stop := serve(t, nodes, Config{Mode: Volatile, MaxAttempts: 3, Backoff: func(int, error) time.Duration { return 0 }}, 2, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				pass(time.Millisecond)
				return errors.Join(task.Checkpoint(make([]byte, 100*task.Attempt)), errors.New("again"))
			}
		})
		defer stop()
		for _, id := range submitAll(t, qs[0], 40) {
			r, err := qs[0].Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, "dead", r.State)
		}
		require.Zero(t, held(nodes[0], "jobs", "pending"))
		require.Zero(t, held(nodes[0], "jobs", "unfinished"))
	})
}

// Tasks without bytes were collected by the million before anybody counted them.
func TestABatchWithoutAnEndIsRefusedWhileItComes(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q, err := Open[struct{}](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		came := 0
		_, err = q.SubmitAll(t.Context(), func(yield func(struct{}, []TaskOption) bool) {
			for yield(struct{}{}, nil) {
				came++
			}
		})
		var bad *InvalidError
		require.ErrorAs(t, err, &bad)
		require.Equal(t, maxTasks, came)
	})
}
