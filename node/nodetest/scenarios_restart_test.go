package nodetest_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// A process that comes back in the same directory proves that the one before is gone: its
// tasks are given out again at once, and not only when their lease has passed.
func TestARestartGivesBackWhatTheProcessBeforeHadClaimed(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const lease = time.Hour
		c := nodetest.New(t, 3, nodetest.Configure(short))
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		open := func(i int) *workqueue.Queue[string] {
			q, err := workqueue.Open[string](c.Node(i), "q", workqueue.Config{Lease: lease})
			require.NoError(t, err)
			return q
		}
		started := make(chan struct{})
		q := open(0)
		wg.Go(func() {
			_ = q.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[string]) error {
				close(started)
				<-ctx.Done()
				return context.Cause(ctx)
			}, workqueue.Workers{N: 1})
		})
		other := open(1)
		id, err := other.Submit(t.Context(), "x")
		require.NoError(t, err)
		<-started
		c.Crash(0)
		wg.Go(func() {
			_ = other.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{N: 1})
		})
		c.Restart(0)
		began := time.Now()
		res, err := other.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, "done", res.State)
		require.Equal(t, c.Node(1).Name(), res.Node)
		require.Less(t, time.Since(began), lease/10, "in the time of the bubble")
	})
}
