package workqueue

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
)

const excessWarning = "more handlers than its size"

func recordPoolLog(n *node) *logtest.Buffer {
	var log logtest.Buffer
	n.env.Log = slog.New(slog.NewTextHandler(&log, nil))
	return &log
}

func TestWaitersExceedAPoolWithOneWarningUnlessItIsStrict(t *testing.T) {
	for name, c := range map[string]struct {
		pool              *Pool
		timeout, patience time.Duration // of the attempt, and of its wait
		peak, warnings    int
	}{
		"no hurry":              {NewPool(2), 0, time.Hour, 2, 0},
		"near timeout":          {NewPool(2), 5 * time.Second, time.Hour, 6, 1},
		"ended context":         {NewPool(2), 0, 2 * time.Second, 6, 1},
		"strict, near timeout":  {NewStrictPool(2), 5 * time.Second, time.Hour, 2, 0},
		"strict, ended context": {NewStrictPool(2), 0, 2 * time.Second, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
				log := recordPoolLog(nodes[0])
				var all usage
				child := handleQueue(t, nodes[0], "child", Config{}, Workers{N: 4}, working(time.Second))
				long := handleQueue(t, nodes[0], "long", Config{}, Workers{Pool: c.pool}, working(20*time.Second, &all))
				cfg := Config{Timeout: c.timeout, MaxAttempts: 1}
				parent := handleQueue(t, nodes[0], "parent", cfg, Workers{Pool: c.pool, N: 4}, func(ctx context.Context, task *Task[load]) error {
					ctx, cancel := context.WithTimeout(ctx, c.patience)
					defer cancel()
					assert.NoError(t, submitAndWait(ctx, child.Queue))
					return working(time.Second, &all)(t.Context(), task)
				})

				parent.fill(t, 4)
				pass(500 * time.Millisecond)
				long.fill(t, 2)
				pass(25 * time.Second)

				require.Equal(t, []int{6, 0, c.peak}, []int{all.now().starts, all.now().running, all.now().peak})
				require.Equal(t, c.warnings, strings.Count(log.String(), excessWarning))
				require.Equal(t, c.pool.shared.Strict && c.timeout > 0, strings.Contains(log.String(), "until its strict pool has a free worker"))
				require.NotContains(t, log.String(), "ignores the end")
				requireEnd(t, parent.Queue, submitLoad(t, parent.Queue, 0), "done", 1)
			})
		})
	}
}

func TestHungHandlersExceedAPoolWithOneWarningUnlessItIsStrict(t *testing.T) {
	for name, c := range map[string]struct {
		pool                  *Pool
		tasks, peak, warnings int
	}{
		"within the size": {NewPool(3), 1, 2, 0},
		"beyond the size": {NewPool(3), 4, 5, 1},
		"strict":          {NewStrictPool(3), 4, 3, 0},
	} {
		t.Run(name, func(t *testing.T) {
			poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
				log := recordPoolLog(nodes[0])
				hanging, release := context.WithCancel(t.Context())
				defer release()
				var all usage
				hang := func(_ context.Context, task *Task[load]) error { return working(time.Hour, &all)(hanging, task) }
				q := handleQueue(t, nodes[0], "hangs", Config{Timeout: time.Second, MaxAttempts: 1}, Workers{Pool: c.pool, N: 2}, hang)
				other := handleQueue(t, nodes[0], "other", Config{}, Workers{Pool: c.pool}, working(time.Second, &all))

				q.fill(t, c.tasks)
				pass(15 * time.Second)
				for _, id := range other.fill(t, min(c.tasks, 2)) {
					requireEnd(t, other.Queue, id, "done", 1)
				}
				require.Equal(t, c.peak, all.now().peak)
				require.Equal(t, c.pool.shared.Strict, strings.Contains(log.String(), "Workers.Pool is strict"))

				release()
				pass(time.Second)
				occupy(t, nodes[0], c.pool, time.Minute)
				require.Equal(t, c.warnings, strings.Count(log.String(), excessWarning))
			})
		})
	}
}

func TestForkJoinStaysWithinAStrictPool(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 2} {
		bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
			pool := NewStrictPool(size)
			var all usage
			work := working(100*time.Millisecond, &all)
			q := handleQueue(t, nodes[0], "leaves", Config{}, Workers{Pool: pool}, work)
			for _, level := range []string{"branches", "roots"} {
				children := q.Queue
				q = handleQueue(t, nodes[0], level, Config{}, Workers{Pool: pool, N: 4, Priority: 1}, func(ctx context.Context, task *Task[load]) error {
					var forks sync.WaitGroup
					for range 3 {
						forks.Go(func() { assert.NoError(t, submitAndWait(ctx, children)) })
					}
					forks.Wait()
					return work(ctx, task)
				})
			}

			for _, id := range q.fill(t, 4) {
				requireEnd(t, q.Queue, id, "done", 1)
			}
			require.Equal(t, size, all.now().peak)
		})
	}
}

func TestAStrictPoolReleasesAWaitThatOutlivesItsHandler(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewStrictPool(1)
		child := handleQueue(t, nodes[0], "child", Config{}, Workers{}, working(time.Second))
		long := handleQueue(t, nodes[0], "long", Config{}, Workers{Pool: pool}, working(time.Hour))
		returned := make(chan error, 1)
		parent := handleQueue(t, nodes[0], "parent", Config{}, Workers{Pool: pool}, func(ctx context.Context, _ *Task[load]) error {
			long.fill(t, 1)
			go func() { returned <- submitAndWait(ctx, child.Queue) }()
			time.Sleep(2 * time.Second)
			return nil
		})

		parent.fill(t, 1)
		pass(3 * time.Second)
		require.Len(t, returned, 1)
	})
}

func TestAWaiterOfAStrictPoolStopsWithoutAQuorum(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		pool := NewStrictPool(1)
		child := handleQueue(t, nodes[0], "child", Config{}, Workers{Pool: pool}, working(2*time.Second))
		returned := make(chan error, 1)
		parent := handleQueue(t, nodes[0], "parent", Config{}, Workers{Pool: pool}, func(ctx context.Context, _ *Task[load]) error {
			ctx, cancel := context.WithTimeout(ctx, 4500*time.Millisecond)
			defer cancel()
			child.fill(t, 5)
			returned <- submitAndWait(ctx, child.Queue)
			return nil
		})

		parent.fill(t, 1)
		pass(3 * time.Second)
		w.set(func() { w.noQuorum = true }) // the next free slot stays reserved for a child
		defer w.set(func() { w.noQuorum = false })
		pass(2 * time.Second)
		require.Len(t, returned, 1)
	})
}

func TestAHandlerOfAStrictPoolCanActOnTheFirstOfItsWaits(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		slow := handleQueue(t, nodes[0], "slow", Config{}, Workers{}, working(time.Hour))
		fast := handleQueue(t, nodes[0], "fast", Config{}, Workers{}, working(time.Second))
		returned := make(chan error, 2)
		parent := handleQueue(t, nodes[0], "parent", Config{}, Workers{Pool: NewStrictPool(2)}, func(ctx context.Context, _ *Task[load]) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			go func() { returned <- submitAndWait(ctx, slow.Queue) }()
			returned <- submitAndWait(ctx, fast.Queue)
			return nil
		})

		parent.fill(t, 1)
		pass(3 * time.Second)
		require.Len(t, returned, 2)
	})
}

func TestAWaiterThatOnlyStopsIsNoExcess(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		log, pool := recordPoolLog(nodes[0]), NewPool(2)
		child := handleQueue(t, nodes[0], "child", Config{}, Workers{}, working(time.Hour))
		parent := handleQueue(t, nodes[0], "parent", Config{}, Workers{Pool: pool, Drain: time.Second}, func(ctx context.Context, _ *Task[load]) error {
			return submitAndWait(ctx, child.Queue)
		})
		parent.fill(t, 1)
		pass(time.Second)
		occupy(t, nodes[0], pool, time.Minute)

		parent.stop()
		pass(time.Second)
		require.NotContains(t, log.String(), excessWarning)
	})
}
