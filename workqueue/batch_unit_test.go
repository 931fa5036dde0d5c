package workqueue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestANodeWithASlowBatchLeavesLaterTasksToOthers(t *testing.T) {
	t.Parallel()
	bubble(t, 2, func(t *testing.T, _ *world, nodes []*node) {
		release, b := make(chan struct{}), Batch{Size: 50, Wait: time.Second}
		q, stop := serveBatches(t, nodes[0], Config{}, b, Workers{}, func(context.Context, []*BatchTask[load]) error { <-release; return nil })
		defer stop()
		defer close(release)
		submitAll(t, q, 40)
		pass(2 * time.Second)
		submitAll(t, q, 30)
		stats, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, []int{40, 30}, []int{stats.Running, stats.Ready})
	})
}

func TestAHungBatchKeepsTheOutcomesThatItHasSet(t *testing.T) {
	t.Parallel()
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		release, cfg := make(chan struct{}), Config{Mode: mode, MaxAttempts: 1, Timeout: time.Second}
		q, stop := serveBatches(t, nodes[0], cfg, Batch{}, Workers{}, func(_ context.Context, tasks []*BatchTask[load]) error {
			if len(tasks) > 1 {
				tasks[0].SetOutcome(tasks[0].SetResult("receipt"))
				tasks[1].SetOutcome(Discard(errors.New("spam")))
				<-release
				tasks[0].SetOutcome(tasks[0].SetResult("too late"))
			}
			return nil
		})
		defer stop()
		defer close(release)
		sent, spam, hung, patient := submitLoad(t, q, 0), submitLoad(t, q, 0), submitLoad(t, q, 0), submitLoad(t, q, 0, Timeout(time.Hour))
		requireSettled(t, q, time.Minute, 2)
		require.Contains(t, string(requireEnd(t, q, sent, "done", 1).Value), "receipt")
		requireEnd(t, q, spam, "discarded", 1)
		if mode == Durable {
			requireEnd(t, q, hung, "dead", 1)
			requireEnd(t, q, patient, "done", 1)
		}
	})
}

// requireSettled lets d pass, and requires that at least n tasks have succeeded by then.
func requireSettled(t *testing.T, q *Queue[load], d time.Duration, n int) {
	t.Helper()
	pass(d)
	stats, err := q.Stats(t.Context())
	require.NoError(t, err)
	require.GreaterOrEqual(t, stats.Succeeded, n)
}

func TestTasksThatHaveLostTwoWorkersDoNotWaitForABatch(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(t *testing.T, _ *world, nodes []*node) {
		q, err := Open[load](nodes[2], "jobs", Config{})
		require.NoError(t, err)
		submitAll(t, q, 20)
		b := Batch{Size: 20, Wait: time.Hour}
		for _, n := range nodes[:2] {
			doomed, err := Open[load](n, "jobs", Config{})
			require.NoError(t, err)
			go doomed.HandleBatch(t.Context(), func(ctx context.Context, _ []*BatchTask[load]) error { <-ctx.Done(); return ctx.Err() }, b, Workers{}) //nolint:errcheck // it ends with its node
			pass(time.Second)
			n.kill()
			pass(15 * time.Second)
		}
		_, stop := serveBatches(t, nodes[2], Config{}, b, Workers{}, func(context.Context, []*BatchTask[load]) error { return nil })
		defer stop()
		requireSettled(t, q, time.Minute, 20)
	})
}

func TestABatchStartsBeforeTheDeadlineOfItsTasks(t *testing.T) {
	t.Parallel()
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		var calls atomic.Int32
		q, stop := serveBatches(t, nodes[0], Config{Mode: mode}, Batch{Wait: time.Hour}, Workers{}, func(context.Context, []*BatchTask[load]) error { calls.Add(1); return nil })
		defer stop()
		submitLoad(t, q, 0)
		submitLoad(t, q, 0, ExpireAfter(5*time.Second))
		pass(time.Second)
		submitLoad(t, q, 0)
		requireSettled(t, q, 4*time.Second, 3)
		require.EqualValues(t, 1, calls.Load())
	})
}

func TestMiddlewareMaySkipRepeatOrSerializeTheAttemptsOfABatch(t *testing.T) {
	t.Parallel()
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		var attempts atomic.Int32
		two := make(chan struct{}, 2)
		use := func(next Run) Run {
			return func(ctx context.Context, info TaskInfo) error {
				if attempts.Add(1) == 1 {
					return nil
				}
				two <- struct{}{}
				defer func() { <-two }()
				return errors.Join(next(ctx, info), next(ctx, info))
			}
		}
		var mu sync.Mutex
		var seen []int
		q, stop := serveBatches(t, nodes[0], Config{Mode: mode}, Batch{}, Workers{Use: []Middleware{use}}, func(_ context.Context, tasks []*BatchTask[load]) error {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, len(tasks))
			return nil
		})
		defer stop()
		for _, id := range submitAll(t, q, 5) {
			requireEnd(t, q, id, "done", 1)
		}
		mu.Lock()
		defer mu.Unlock()
		require.Equal(t, slices.Repeat([]int{2}, 4), seen)
	})
}

func TestALimitingMiddlewareDelaysEachCallOnlyByTheWaitOfItsBatch(t *testing.T) {
	t.Parallel()
	for _, size := range []int{8, 100} {
		inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
			var limited atomic.Bool
			var attempts, calls atomic.Int32
			four := make(chan struct{}, 4)
			use := func(next Run) Run {
				return func(ctx context.Context, info TaskInfo) error {
					if limited.Load() {
						four <- struct{}{}
						defer func() { <-four }()
					} else if attempts.Add(1) == 1 {
						<-time.After(leastMeeting / 2)
					}
					return next(ctx, info)
				}
			}
			q, stop := serveBatches(t, nodes[0], Config{Mode: mode}, Batch{Size: size, Wait: 5 * time.Millisecond}, Workers{Use: []Middleware{use}},
				func(context.Context, []*BatchTask[load]) error { calls.Add(1); return nil })
			defer stop()
			limited.Store(true)
			submitAll(t, q, 400)
			requireSettled(t, q, 700*time.Millisecond, 400)

			pass(heldFor)
			limited.Store(false)
			calls.Store(0)
			submitAll(t, q, 8)
			requireSettled(t, q, time.Second, 408)
			require.EqualValues(t, 1, calls.Load(), "a brief delay has split a batch")
		})
	}
}

func TestAGroupEndsWhenItsHungMemberIsCancelled(t *testing.T) {
	t.Parallel()
	for _, opts := range [][]TaskOption{nil, {OrderKey("k")}} {
		for _, batches := range []bool{false, true} {
			bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
				release := make(chan struct{})
				run := func(task *Task[load]) error {
					if task.Payload.N == 1 {
						<-release
					}
					return nil
				}
				var q *Queue[load]
				var stop func()
				if batches {
					q, stop = serveBatches(t, nodes[0], Config{}, Batch{}, Workers{}, func(_ context.Context, tasks []*BatchTask[load]) error { return run(tasks[0].Task) })
				} else {
					var qs []*Queue[load]
					qs, stop = serve(t, nodes, Config{}, 2, func(string) Handler[load] {
						return func(_ context.Context, task *Task[load]) error { return run(task) }
					})
					q = qs[0]
				}
				defer stop()
				finish := sync.OnceFunc(func() { close(release) })
				defer finish()
				g, err := q.OpenGroup(t.Context(), load{})
				require.NoError(t, err)
				id := submitLoad(t, q, 1, append(slices.Clip(opts), InGroup(g))...)
				require.NoError(t, q.CloseGroup(t.Context(), g.ID))
				pass(time.Second)
				require.NoError(t, q.Cancel(t.Context(), id, "hung"))
				if opts != nil { // the key is kept for as long as the handler runs
					pass(2 * time.Minute)
					stats, err := q.Stats(t.Context())
					require.NoError(t, err)
					require.Zero(t, stats.Done)
					finish()
				}
				requireSettled(t, q, 20*time.Second, 1)
			})
		}
	}
}

func TestAHandlerCanBeTestedWithAHandmadeTask(t *testing.T) {
	t.Parallel()
	task := &BatchTask[load]{Task: &Task[load]{}}
	resumed, err := task.Resume(new(int))
	require.False(t, resumed)
	require.NoError(t, errors.Join(err, task.Checkpoint(1), task.SetResult(1), task.Context().Err()))
	task.SetProgress(TaskProgress{})
	task.SetOutcome(nil)
	require.NotPanics(t, func() {
		_, _ = task.Resume(nil)
		_, _ = task.Checkpoint(nil), task.SetResult(nil)
	})
	require.Error(t, task.SetResult(make(chan int)), "a result that cannot be encoded fails in a test too")
}

func TestAHungBatchKeepsItsOrderKeysUntilItReturns(t *testing.T) {
	testsize.LargeRaced(t)
	for _, cancel := range []bool{false, true} {
		t.Run(fmt.Sprint("cancel=", cancel), func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
				release := make(chan struct{})
				var ran atomic.Bool
				q, stop := serveBatches(t, nodes[0], Config{Timeout: time.Minute, MaxAttempts: 1}, Batch{}, Workers{N: 2}, func(_ context.Context, tasks []*BatchTask[load]) error {
					if tasks[0].Payload.N == 1 {
						<-release
					}
					ran.Store(true)
					return nil
				})
				defer stop()
				id := submitLoad(t, q, 1, OrderKey("k"))
				submitLoad(t, q, 2, OrderKey("k"))
				pass(time.Second)
				if cancel {
					require.NoError(t, q.Cancel(t.Context(), id, "hung"))
				}
				pass(10 * time.Minute)
				overlapped := ran.Load()
				close(release)
				pass(time.Second)
				require.False(t, overlapped)
				require.Zero(t, unfinished(new(statsOf(t, q))))
			})
		})
	}
}
