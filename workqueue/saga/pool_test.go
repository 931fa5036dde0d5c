package saga_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestAPooledHandlerThatWaitsForARunFreesItsWorker(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		w := workqueue.Workers{Pool: workqueue.NewPool(1)}
		s := open(t, n, saga.Step[string]{Name: "book", Do: nothing[string]})
		q, err := workqueue.Open[string](n, "orders", workqueue.Config{})
		require.NoError(t, err)
		go func() { _ = s.Handle(ctx, w) }()
		go func() {
			_ = q.Handle(ctx, func(ctx context.Context, task *workqueue.Task[string]) error {
				if err := s.Start(ctx, task.Payload, ""); err != nil {
					return err
				}
				_, err := s.Wait(ctx, task.Payload)
				return err
			}, w)
		}()
		id, err := q.Submit(ctx, "run")
		require.NoError(t, err)
		r, err := q.Wait(ctx, id)
		require.NoError(t, err)
		require.Equal(t, []any{"done", 1}, []any{r.State, r.Attempts})
	})
}
