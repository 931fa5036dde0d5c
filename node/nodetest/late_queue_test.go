package nodetest_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/lagtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestLateNodesKeepTheirWorkersBusy(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
		synctest.Test(t, func(t *testing.T) {
			const tasks = 300 // 10 s for each worker
			loads := make([]lagtest.Load, 3)
			c := nodetest.New(t, len(loads), nodetest.Loaded(loads))
			ctx, stop := context.WithCancel(t.Context())
			var workers sync.WaitGroup
			defer workers.Wait()
			defer stop()
			var attempts atomic.Int64
			var queues []*workqueue.Queue[int]
			for i := range loads {
				q, err := workqueue.Open[int](c.Node(i), "late", workqueue.Config{Mode: mode})
				require.NoError(t, err)
				queues = append(queues, q)
				workers.Go(func() {
					_ = q.Handle(ctx, func(context.Context, *workqueue.Task[int]) error { // it returns nil when ctx ends
						time.Sleep(100 * time.Millisecond)
						attempts.Add(1)
						return nil
					}, workqueue.Workers{N: 1})
				})
				loads[i].Set(30 * time.Millisecond)
			}
			time.Sleep(2 * time.Second)
			_, err := queues[0].SubmitAll(ctx, func(yield func(int, []workqueue.TaskOption) bool) {
				for i := 0; i < tasks && yield(i, nil); i++ {
				}
			})
			require.NoError(t, err)
			time.Sleep(11 * time.Second)
			require.EqualValues(t, tasks, attempts.Load(), mode)
		})
	}
}
