package workqueue

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

func TestAnIdleQueueForgetsItsResults(t *testing.T) {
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

func TestPayloadsOfVolatileTasksTakeABoundedRoom(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[[]byte](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		v := q.executor.keeper.(*volatile)
		v.pending.Add(maxPending - 5000) // as if there were others
		var ids []TaskID
		for range 4 {
			id, err := q.Submit(t.Context(), make([]byte, 1000), Delay(time.Hour))
			require.NoError(t, err)
			ids = append(ids, id)
		}
		_, err = q.Submit(t.Context(), make([]byte, 1000))
		require.ErrorIs(t, err, ErrFull)
		require.ErrorContains(t, err, "bytes")
		for _, id := range ids {
			require.NoError(t, q.Cancel(t.Context(), id, "done"))
		}
		require.EqualValues(t, maxPending-5000, v.pending.Load())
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
		v := qs[0].executor.keeper.(*volatile)
		require.Zero(t, v.pending.Load())
		require.Zero(t, v.unfinished.Load())
	})
}

func TestWhoWaitsKeepsFewResultsOfOthers(t *testing.T) {
	var a awaited
	a.init(&durable{})
	value, most := make([]byte, maxResult), 0
	for id := range machine.TaskID(3 * maxRecent) {
		a.keep(id/2, Result{State: "done", Value: value}) // each comes twice
		most = max(most, len(a.recent)*len(value))
		require.Equal(t, len(a.recent)*len(value), a.kept)
	}
	require.Equal(t, recentSize, most)
	for id := range machine.TaskID(3 * maxRecent) {
		a.keep(1<<20+id, Result{State: "done"})
	}
	require.Len(t, a.recent, maxRecent)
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

func TestPayloadsOfCancelledTasksTakeABoundedRoom(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[[]byte](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		payload := make([]byte, maxPayload-10)
		for range 70 {
			id, err := q.Submit(t.Context(), payload)
			require.NoError(t, err)
			require.NoError(t, q.Cancel(t.Context(), id, "no"))
		}
		require.LessOrEqual(t, nodes[0].volatile("jobs").ready(), 64)
	})
}
