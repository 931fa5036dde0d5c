package workqueue

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
)

// serveBatches handles a queue in batches. stop returns when HandleBatch has.
func serveBatches(t *testing.T, n *node, cfg Config, b Batch, w Workers, h BatchHandler[load]) (q *Queue[load], stop func()) {
	q, err := Open[load](n, "jobs", cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- q.HandleBatch(ctx, h, b, w) }()
	pass(time.Second)
	return q, func() { cancel(); require.NoError(t, <-ended) }
}

func TestBatchesStartWhenFullOrDueAndWaitingDoesNotUseUpTheTimeout(t *testing.T) {
	t.Parallel()
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		sizes := make(chan int, 2005)
		var running atomic.Int32
		q, stop := serveBatches(t, nodes[0], Config{Mode: mode, Timeout: 2 * time.Second}, Batch{Size: 1000, Wait: time.Minute}, Workers{},
			func(ctx context.Context, tasks []*BatchTask[load]) error {
				defer running.Add(-1)
				if running.Add(1) > 1 {
					t.Error("two batches run at once")
				}
				sizes <- len(tasks)
				pass(time.Second)
				return ctx.Err()
			})
		defer stop()
		ids := submitAll(t, q, cap(sizes))
		pass(55 * time.Second)
		require.Len(t, sizes, 2)
		pass(10 * time.Second)
		require.Len(t, sizes, 3)
		require.Equal(t, []int{1000, 1000, 5}, []int{<-sizes, <-sizes, <-sizes})
		requireEnd(t, q, ids[len(ids)-1], "done", 1)
	})
}

func TestEachTaskOfABatchHasItsOwnOutcome(t *testing.T) {
	t.Parallel()
	for _, end := range []func(){func() {}, func() { panic("bug") }, runtime.Goexit} {
		inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
			q, stop := serveBatches(t, nodes[0], Config{Mode: mode, MaxAttempts: 2}, Batch{}, Workers{}, func(_ context.Context, tasks []*BatchTask[load]) error {
				for _, task := range tasks {
					switch task.Payload.N {
					case 0:
						task.SetOutcome(task.SetResult("receipt"))
					case 1:
						task.SetOutcome(Dead(errors.New("bad address")))
					}
				}
				clear(tasks)
				end()
				return errors.New("connection lost")
			})
			defer stop()
			ids := submitAll(t, q, 3)
			require.Contains(t, string(requireEnd(t, q, ids[0], "done", 1).Value), "receipt")
			requireEnd(t, q, ids[1], "dead", 1)
			requireEnd(t, q, ids[2], "dead", 2)
		})
	}
}

func TestATaskDoesNotPayForTheTimeoutOrCancellationOfAnotherInItsBatch(t *testing.T) {
	t.Parallel()
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		causes := make(chan error, 10)
		q, stop := serveBatches(t, nodes[0], Config{Mode: mode, MaxAttempts: 1}, Batch{}, Workers{}, func(ctx context.Context, _ []*BatchTask[load]) error {
			pass(5 * time.Second)
			causes <- context.Cause(ctx)
			return ctx.Err()
		})
		defer stop()
		hasty, patient, cancelled := submitLoad(t, q, 0, Timeout(time.Second)), submitLoad(t, q, 0), submitLoad(t, q, 0)
		require.ErrorIs(t, <-causes, ErrTimeout)
		pass(time.Second)
		require.NoError(t, q.Cancel(t.Context(), cancelled, ""))
		require.NoError(t, <-causes)
		requireEnd(t, q, hasty, "dead", 1)
		requireEnd(t, q, patient, "done", 1)

		only := submitLoad(t, q, 0)
		pass(time.Second)
		require.NoError(t, q.Cancel(t.Context(), only, ""))
		require.ErrorIs(t, <-causes, ErrCancelled)
	})
}

func TestOnlyTheTaskThatHangsABatchDies(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		release := make(chan struct{})
		q, stop := serveBatches(t, nodes[0], Config{MaxAttempts: 3, Timeout: time.Second, Backoff: retryAtOnce}, Batch{Size: 3}, Workers{}, func(_ context.Context, tasks []*BatchTask[load]) error {
			if slices.ContainsFunc(tasks, func(task *BatchTask[load]) bool { return task.Payload.N == 0 }) {
				<-release
			}
			return nil
		})
		defer stop()
		defer close(release)
		ids := submitAll(t, q, 3)
		requireEnd(t, q, ids[0], "dead", 3)
		requireEnd(t, q, ids[1], "done", 2)
		requireEnd(t, q, ids[2], "done", 2)
	})
}

func TestOnlyTheTaskThatFailsABatchDies(t *testing.T) {
	t.Parallel()
	for _, fail := range []func(context.Context) error{
		func(context.Context) error { panic("bug") },
		func(context.Context) error { return errors.New("a row violates a constraint") },
		func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
			cfg := Config{Mode: mode, MaxAttempts: 3, Timeout: time.Second, Backoff: retryAtOnce}
			q, stop := serveBatches(t, nodes[0], cfg, Batch{}, Workers{}, func(ctx context.Context, tasks []*BatchTask[load]) error {
				if slices.ContainsFunc(tasks, func(task *BatchTask[load]) bool { return task.Payload.N == 1 }) {
					return fail(ctx)
				}
				return nil
			})
			defer stop()
			ids := submitAll(t, q, 3)
			requireEnd(t, q, ids[0], "done", 3)
			requireEnd(t, q, ids[1], "dead", 3)
			requireEnd(t, q, ids[2], "done", 3)
		})
	}
}

func TestStoppingCostsRunningAndWaitingBatchesNothing(t *testing.T) {
	t.Parallel()
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		cfg, causes := Config{Mode: mode, MaxAttempts: 1}, make(chan error, 3)
		q, stop := serveBatches(t, nodes[0], cfg, Batch{Size: 2, Wait: time.Hour}, Workers{N: 2}, func(ctx context.Context, _ []*BatchTask[load]) error {
			<-ctx.Done()
			causes <- context.Cause(ctx)
			return ctx.Err()
		})
		ids := submitAll(t, q, 3)
		pass(time.Second)
		stop()
		require.Len(t, causes, 1)
		require.ErrorIs(t, <-causes, ErrDraining)

		succeed := func(context.Context, []*BatchTask[load]) error { return nil }
		_, stop = serveBatches(t, nodes[0], cfg, Batch{}, Workers{}, succeed)
		defer stop()
		for _, id := range ids {
			requireEnd(t, q, id, "done", 1)
		}
	})
}

func TestHandleBatchRefusesBadArguments(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		h := func(context.Context, []*BatchTask[load]) error { return nil }
		for _, b := range []Batch{{Size: -1}, {Size: maxWorkers + 1}, {Wait: -1}, {Wait: 500}} {
			require.ErrorIs(t, q.HandleBatch(t.Context(), h, b, Workers{}), consensus.ErrInvalid)
		}
		require.ErrorIs(t, q.HandleBatch(t.Context(), nil, Batch{}, Workers{}), consensus.ErrInvalid)
		require.ErrorIs(t, q.HandleBatch(t.Context(), h, Batch{}, Workers{Use: []Middleware{nil}}), consensus.ErrInvalid)
	})
}
