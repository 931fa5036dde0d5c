package workqueue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestProgressTellsHowFarAQueueHasCome(t *testing.T) {
	testsize.Medium(t)
	inBothModes(t, 2, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		runs := newRuns()
		qs, stop := serve(t, nodes, Config{Mode: mode, Retention: time.Second}, 2, func(n string) Handler[load] {
			return func(ctx context.Context, task *Task[load]) error {
				if err := runs.handler(n, 100*time.Millisecond)(ctx, task); err != nil || task.Payload.N%20 > 0 {
					return err
				}
				return Dead(context.Canceled)
			}
		})
		defer stop()
		_ = submitAll(t, qs[0], 8)
		pass(10 * time.Second) // what was before is of no account
		w.work.Go(func() { pass(time.Second); submitAll(t, qs[0], 1000) })
		var last Progress
		n, halfway := 0, false
		for p := range qs[0].Progress(t.Context()) {
			require.GreaterOrEqual(t, p.Done, last.Done)
			require.Equal(t, p.Total, p.Done+p.Failed+p.Left())
			if p.Done > 400 && !halfway {
				halfway = true
				require.InDelta(t, 40, p.Rate, 4)
				require.InDelta(t, float64(p.Left())/40, p.ETA.Seconds(), 2)
				require.Equal(t, 4, min(p.Running, 4))
			}
			last = p
			n++
		}
		require.True(t, halfway)
		require.Equal(t, []int{1000, 950, 50, 0}, []int{last.Total, last.Done, last.Failed, last.Left()})
		require.InDelta(t, 4*26, n, 8)
		require.Equal(t, mode == Volatile, last.Stolen > 0)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for p := range qs[0].Progress(ctx) {
			require.Zero(t, p.Total, "an empty queue is waited for")
		}
		require.Error(t, ctx.Err())
	})
}

func TestProgressPrints(t *testing.T) {
	require.Equal(t, "0 of 0", Progress{}.String())
	require.Equal(t, "423 of 1000, 3 failed, 8 running, 42/s, 14s left", Progress{Total: 1000, Done: 420, Failed: 3, Running: 8, Rate: 41.7, ETA: 13800 * time.Millisecond}.String())
	require.Equal(t, "1 of 2, 0.3/s", Progress{Total: 2, Done: 1, Rate: 0.34}.String())
}

func TestProgressEndsWithItsNode(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		submitAll(t, q, 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		for range q.Progress(ctx) {
			require.NoError(t, nodes[0].Close())
		}
		require.NoError(t, ctx.Err())
	})
}
