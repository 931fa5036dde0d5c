package nodetest_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// hanger is a handler that ignores its context until it is released.
type hanger struct {
	calls    atomic.Int32
	released context.Context
	release  context.CancelFunc
}

func newHanger(t *testing.T) *hanger {
	t.Helper()
	h := &hanger{}
	h.released, h.release = context.WithCancel(t.Context())
	return h
}

func (h *hanger) run() error {
	h.calls.Add(1)
	<-h.released.Done()
	return nil
}

// serve works on q with single tasks, or in batches.
func (h *hanger) serve(q *workqueue.Queue[string], batches bool, workers int) {
	ctx, w := context.Background(), workqueue.Workers{N: workers} // both calls end with the node
	if batches {
		_ = q.HandleBatch(ctx, func(context.Context, []*workqueue.BatchTask[string]) error { return h.run() }, workqueue.Batch{Size: 3}, w)
		return
	}
	_ = q.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return h.run() }, w)
}

func submitTen(t *testing.T, q *workqueue.Queue[string]) (ids []workqueue.TaskID) {
	t.Helper()
	for range 10 {
		id, err := q.Submit(t.Context(), "")
		require.NoError(t, err)
		ids = append(ids, id)
	}
	return ids
}

func requireDone(t *testing.T, q *workqueue.Queue[string], ids []workqueue.TaskID) {
	t.Helper()
	for _, id := range ids {
		r, err := q.Wait(leaveBudget(t, time.Minute), id)
		require.NoError(t, err)
		require.Equal(t, "done", r.State, r.Err)
	}
}

func TestALimitOfOneHoldsWhileAHandlerHangs(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	for name, c := range map[string]struct {
		cfg     workqueue.Config
		workers int
	}{
		"one durable worker":  {workqueue.Config{}, 1},
		"one volatile worker": {workqueue.Config{Mode: workqueue.Volatile}, 1},
		"Concurrency":         {workqueue.Config{Concurrency: 1}, 4},
	} {
		for _, batches := range []bool{false, true} {
			for _, cancelled := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s batches=%t cancelled=%t", name, batches, cancelled), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { hangUnderALimitOfOne(t, c.cfg, c.workers, batches, cancelled) })
				})
			}
		}
	}
}

func hangUnderALimitOfOne(t *testing.T, cfg workqueue.Config, workers int, batches, cancelled bool) {
	t.Helper()
	if !cancelled {
		cfg.Timeout = time.Second
	}
	n, log := loggedNode(t)
	q, h := leaveQueue(t, n, "jobs", cfg), newHanger(t)
	go h.serve(q, batches, workers)
	first, err := q.Submit(t.Context(), "")
	require.NoError(t, err)
	time.Sleep(time.Second)
	if cancelled {
		require.NoError(t, q.Cancel(t.Context(), first, ""))
	}
	ids := submitTen(t, q)
	time.Sleep(time.Minute)
	require.EqualValues(t, 1, h.calls.Load())
	require.Equal(t, 1, n.Activity().Queues[0].Blocking)
	require.Equal(t, 1, log.Count("a hung handler blocks other tasks"))

	h.release()
	requireDone(t, q, ids)
	time.Sleep(time.Second)
	require.Zero(t, n.Activity().Queues[0].Blocking)
}

func TestOtherNodesGetTheTasksOfAnOnlyWorkerThatHangs(t *testing.T) {
	t.Parallel()
	for _, batches := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, h, cfg := nodetest.New(t, 2), newHanger(t), workqueue.Config{Timeout: time.Second}
			q := leaveQueue(t, c.Node(0), "jobs", cfg)
			go h.serve(q, batches, 1)
			ids := submitTen(t, q)
			time.Sleep(30 * time.Second)
			ids = append(ids, submitTen(t, q)...)
			healthy := newHanger(t)
			healthy.release()
			go healthy.serve(leaveQueue(t, c.Node(1), "jobs", cfg), batches, 1)
			requireDone(t, q, ids)
			require.EqualValues(t, 1, h.calls.Load())
		})
	}
}

func TestTheConcurrencyInForceDecidesWhetherAHungTaskIsGivenUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, h := nodetest.New(t, 2), newHanger(t)
		producer := leaveQueue(t, c.Node(0), "jobs", workqueue.Config{Concurrency: 1})
		submitTen(t, producer)
		go h.serve(leaveQueue(t, c.Node(1), "jobs", workqueue.Config{Timeout: time.Second}), false, 4)
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, h.calls.Load())

		require.NoError(t, producer.Override(t.Context(), workqueue.Overrides{Concurrency: 2}))
		time.Sleep(15 * time.Second)
		require.Greater(t, h.calls.Load(), int32(2))
		require.Zero(t, c.Node(1).Activity().Queues[0].Blocking)
	})
}

func TestAnOnlyAttemptIsNotRepeatedAfterAnOverload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.New(t, 1).Node(0), t.Context()
		var calls atomic.Int32
		overloaded := func() error { calls.Add(1); return fmt.Errorf("charge: %w", consensus.ErrOverloaded) }
		single := func(context.Context, *workqueue.Task[string]) error { return overloaded() }
		batch := func(context.Context, []*workqueue.BatchTask[string]) error { return overloaded() }
		// Each of these ends with the node.
		ways := []func(*workqueue.Queue[string]){
			func(q *workqueue.Queue[string]) { _ = q.Handle(ctx, single, workqueue.Workers{}) },
			func(q *workqueue.Queue[string]) {
				_ = q.HandleBatch(ctx, batch, workqueue.Batch{}, workqueue.Workers{})
			},
			func(q *workqueue.Queue[string]) {
				for r, err := q.Reserve(ctx, time.Minute); err == nil; r, err = q.Reserve(ctx, time.Minute) {
					_ = r.Nack(ctx, overloaded())
				}
			},
		}
		for i, work := range ways {
			q := leaveQueue(t, n, fmt.Sprint("durable", i), workqueue.Config{MaxAttempts: 1})
			require.NoError(t, errorOf(q.Submit(ctx, "")))
			go work(q)
		}
		volatile := leaveQueue(t, n, "volatile", workqueue.Config{Mode: workqueue.Volatile})
		require.NoError(t, errorOf(volatile.Submit(ctx, "", workqueue.MaxAttempts(1))))
		go ways[0](volatile)
		s, err := saga.Open(n, "orders", saga.Config{}, saga.Step[int]{Name: "charge", Attempts: 1, Do: func(context.Context, saga.Call, *int) error { return overloaded() }})
		require.NoError(t, err)
		require.NoError(t, s.Start(ctx, "o1", 0))
		go func() { _ = s.Handle(ctx, workqueue.Workers{}) }()
		time.Sleep(time.Minute)
		require.EqualValues(t, len(ways)+2, calls.Load())
	})
}

func TestLeaveKeepsTheConcurrencyThatAnotherProcessHasSet(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, h, healthy := nodetest.New(t, 3), newHanger(t), newHanger(t)
		defer h.release()
		healthy.release()
		producer := leaveQueue(t, c.Node(0), "jobs", workqueue.Config{Concurrency: 1})
		submitTen(t, producer)
		go h.serve(leaveQueue(t, c.Node(1), "jobs", workqueue.Config{}), false, 4)
		time.Sleep(time.Second)
		go healthy.serve(producer, false, 4)
		require.ErrorContains(t, c.Node(1).Leave(leaveBudget(t, 20*time.Second)), "still running")
		time.Sleep(time.Second)
		require.Zero(t, healthy.calls.Load(), "tasks started before the lease of the running one could have ended")
	})
}
