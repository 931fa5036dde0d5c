package nodetest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAnEmptySelectionPurgesAndRedrivesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, err := workqueue.Open[int](nodetest.Single(t), "mails", workqueue.Config{})
		require.NoError(t, err)
		go func() {
			_ = q.Handle(t.Context(), func(context.Context, *workqueue.Task[int]) error {
				return workqueue.Dead(errors.New("no such template"))
			}, workqueue.Workers{N: 1})
		}()
		id, err := q.Submit(t.Context(), 1)
		require.NoError(t, err)
		_, err = q.Wait(t.Context(), id)
		require.NoError(t, err)
		for _, sweep := range []func(context.Context, workqueue.Filter) (int, error){q.Purge, q.Redrive} {
			n, err := sweep(t.Context(), workqueue.Filter{IDs: []workqueue.TaskID{}})
			require.NoError(t, err)
			require.Zero(t, n)
		}
		for task, err := range q.List(t.Context(), workqueue.Filter{IDs: []workqueue.TaskID{}}) {
			t.Errorf("a list of no IDs has %v, %v", task.ID, err)
		}
		_, err = q.Purge(t.Context(), workqueue.Filter{ErrContains: "", Limit: 5})
		require.ErrorContains(t, err, "has no condition")
		_, err = q.CancelAll(t.Context(), workqueue.Filter{Key: ""}, "")
		require.ErrorContains(t, err, "has no condition")

		n, err := q.Purge(t.Context(), workqueue.Filter{States: []string{"dead"}})
		require.NoError(t, err)
		require.Equal(t, 1, n)
	})
}
