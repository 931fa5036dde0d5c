package doctor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestAQueueThatWaitsForItsPoolIsNeitherStalledNorWithoutWorkers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		w := workqueue.Workers{Pool: workqueue.NewPool(1), Drain: time.Second}
		submit := func(name string) workqueue.TaskID {
			q, err := workqueue.Open[string](n, name, workqueue.Config{})
			require.NoError(t, err)
			go func() {
				_ = q.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[string]) error { <-ctx.Done(); return ctx.Err() }, w)
			}()
			id, err := q.Submit(ctx, "task")
			require.NoError(t, err)
			time.Sleep(time.Second)
			return id
		}
		submit("video")
		id := submit("mail")
		s, err := saga.Open(n, "trip", saga.Config{}, saga.Step[string]{Name: "book", Do: func(context.Context, saga.Call, *string) error { return nil }})
		require.NoError(t, err)
		go func() { _ = s.Handle(ctx, w) }()
		require.NoError(t, s.Start(ctx, "run", ""))
		time.Sleep(longWait + time.Second)

		require.Equal(t, []string{"queue_backlog"}, checksAbout(t, n, `"mail"`))
		require.Empty(t, checksAbout(t, n, `Saga "trip"`))
		in := inspect.New(n)
		task, err := in.Task(ctx, "mail", string(id))
		require.NoError(t, err)
		require.Equal(t, workqueue.WaitBusy, task.WaitReason)
		detail, err := in.Queue(ctx, "mail")
		require.NoError(t, err)
		require.Equal(t, 1, detail.Workers)

		stop()
		time.Sleep(2 * time.Second)
		require.Equal(t, []string{"queue_stalled"}, checksAbout(t, n, `"mail"`))
		require.Equal(t, []string{"saga_no_worker"}, checksAbout(t, n, `Saga "trip"`))
	})
}
