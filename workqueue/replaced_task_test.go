package workqueue_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestResultsAndCheckpointsComeFromATaskThatWasReplacedByItsCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		q, err := workqueue.Open[int](nodetest.New(t, 1).Node(0), "q", workqueue.Config{})
		require.NoError(t, err)
		reserve := func() *workqueue.Reservation[int] {
			r, err := q.Reserve(ctx, time.Minute)
			require.NoError(t, err)
			r.Task = new(*r.Task)
			return r
		}
		resultOf := func(id workqueue.TaskID) (n int) {
			result, err := q.Wait(ctx, id)
			require.NoError(t, err)
			require.NoError(t, result.Into(&n))
			return n
		}

		id, err := q.Submit(ctx, 0)
		require.NoError(t, err)
		r := reserve()
		require.NoError(t, r.Checkpoint(7))
		require.NoError(t, r.Nack(ctx, nil))

		var saved int
		r = reserve()
		_, err = r.Resume(&saved)
		require.NoError(t, err)
		require.NoError(t, r.SetResult(saved))
		require.NoError(t, r.Ack(ctx))
		require.Equal(t, 7, resultOf(id))

		go func() {
			_ = q.HandleBatch(ctx, func(_ context.Context, tasks []*workqueue.BatchTask[int]) error {
				tasks[0].Task = new(*tasks[0].Task)
				return tasks[0].SetResult(8)
			}, workqueue.Batch{}, workqueue.Workers{})
		}()
		id, err = q.Submit(ctx, 0)
		require.NoError(t, err)
		require.Equal(t, 8, resultOf(id))
	})
}
