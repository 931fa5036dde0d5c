package workqueue_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// The handler polls Err, as a loop over rows does. A goroutine that it started asks for the cause later.
func TestTheCauseOfAHandlersContextStaysAfterItReturns(t *testing.T) {
	for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, err := workqueue.Open[int](nodetest.New(t, 1).Node(0), "q", workqueue.Config{Mode: mode, Timeout: time.Hour})
				require.NoError(t, err)
				began, ended := make(chan context.Context, 1), make(chan error, 1)
				go func() {
					_ = q.Handle(t.Context(), func(ctx context.Context, _ *workqueue.Task[int]) error {
						for began <- ctx; ctx.Err() == nil; {
							time.Sleep(time.Millisecond)
						}
						ended <- context.Cause(ctx)
						return nil
					}, workqueue.Workers{N: 1})
				}()
				id, err := q.Submit(t.Context(), 1)
				require.NoError(t, err)
				ctx := <-began
				require.NoError(t, q.Cancel(t.Context(), id, "enough"))
				require.ErrorIs(t, <-ended, workqueue.ErrCancelled)
				time.Sleep(time.Second)
				require.ErrorIs(t, context.Cause(ctx), workqueue.ErrCancelled)
			})
		})
	}
}

// Without String, fmt and testify's mocks read the context's fields while others write them.
func TestAHandlersContextPrintsWithoutItsFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, err := workqueue.Open[int](nodetest.New(t, 1).Node(0), "q", workqueue.Config{Timeout: time.Hour})
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), 1)
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		var text string
		_ = q.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[int]) error {
			go func() { <-ctx.Done() }()
			text = fmt.Sprint(ctx)
			stop()
			return nil
		}, workqueue.Workers{N: 1})
		require.NotContains(t, text, "&{")
	})
}
