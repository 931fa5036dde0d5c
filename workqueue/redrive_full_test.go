package workqueue_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// pausedAndFull returns a queue in which the first task of key "a" is dead, and has paused the key. Its next tasks have
// filled the key or the queue. Negative payloads die. Every other attempt succeeds, and sends its payload to the channel.
func pausedAndFull(t *testing.T, cfg workqueue.Config, opts ...workqueue.TaskOption) (*workqueue.Queue[int], <-chan int) {
	ctx, done := t.Context(), make(chan int, 100)
	q, err := workqueue.Open[int](nodetest.Single(t), "events", cfg)
	require.NoError(t, err)

	failed := false
	go func() {
		_ = q.Handle(ctx, func(_ context.Context, task *workqueue.Task[int]) error {
			if !failed {
				failed = true
				task.PauseKey(math.MaxInt64)
				return workqueue.Dead(errors.New("the receiver is down"))
			}
			if task.Payload < 0 {
				return workqueue.Dead(errors.New("the payload is negative"))
			}
			done <- task.Payload
			return nil
		}, workqueue.Workers{N: 1})
	}()

	opts = append(opts, workqueue.FairKey("a"))
	first, err := q.Submit(ctx, 0, opts...)
	require.NoError(t, err)
	_, _ = q.Wait(ctx, first)
	for i := 1; err == nil; i++ {
		_, err = q.Submit(ctx, i, opts...)
	}
	require.ErrorIs(t, err, workqueue.ErrFull)
	return q, done
}

func TestRedriveInStrictOrderPassesAFullQueue(t *testing.T) {
	for _, cfg := range []workqueue.Config{{MaxReady: 3}, {MaxReadyPerKey: 3}} {
		synctest.Test(t, func(t *testing.T) {
			q, done := pausedAndFull(t, cfg, workqueue.OrderKey("a"))
			n, err := q.Redrive(t.Context(), workqueue.Filter{})
			require.NoError(t, err)
			require.Equal(t, 1, n)

			require.NoError(t, q.ResumeKey(t.Context(), "a"))
			require.Equal(t, []int{0, 1, 2, 3}, []int{<-done, <-done, <-done, <-done})
		})
	}
}

func TestRedriveReportsTasksThatAFullKeyLeavesDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		q, _ := pausedAndFull(t, workqueue.Config{MaxReadyPerKey: 3})
		n, err := q.Redrive(ctx, workqueue.Filter{})
		require.ErrorIs(t, err, workqueue.ErrFull)
		require.Zero(t, n)

		require.NoError(t, q.OverrideKey(ctx, "a", workqueue.Overrides{MaxReadyPerKey: 4}))
		n, err = q.Redrive(ctx, workqueue.Filter{})
		require.NoError(t, err)
		require.Equal(t, 1, n)
	})
}

func TestRedriveThatReachesItsLimitReportsNoFullKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		q, _ := pausedAndFull(t, workqueue.Config{MaxReadyPerKey: 3})
		other, err := q.Submit(ctx, -1, workqueue.FairKey("b"))
		require.NoError(t, err)
		_, _ = q.Wait(ctx, other)

		n, err := q.Redrive(ctx, workqueue.Filter{Limit: 1})
		require.NoError(t, err)
		require.Equal(t, 1, n)
	})
}
