package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAVolatileTaskAndItsResultCrossASlowLink(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const size = 60_000 // 3 s each way
		c := nodetest.New(t, 2)
		origin, err := workqueue.Open[[]byte](c.Node(0), "images", volatileJobs)
		require.NoError(t, err)
		thief, err := workqueue.Open[[]byte](c.Node(1), "images", volatileJobs)
		require.NoError(t, err)
		c.SetLinks(memnet.Rule{Delay: 5 * time.Millisecond, Rate: 20_000})
		go func() {
			_ = thief.Handle(t.Context(), func(_ context.Context, task *workqueue.Task[[]byte]) error { return task.SetResult(task.Payload) }, workqueue.Workers{N: 1})
		}()
		id, err := origin.Submit(t.Context(), make([]byte, size))
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		r, err := thief.Wait(ctx, id)
		require.NoError(t, err)
		require.Greater(t, len(r.Value), size)
		require.Equal(t, 1, r.Attempts)
	})
}
