package workqueue

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// usage measures the handlers of one or more queues.
type usage struct {
	mu            sync.Mutex // guards what follows
	running, peak int
	starts        int
	busy          time.Duration // the sum over all handlers, until changed
	changed       time.Time
}

func (u *usage) add(n int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.running > 0 {
		u.busy += time.Duration(u.running) * time.Since(u.changed)
	}
	u.running, u.starts, u.changed = u.running+n, u.starts+max(n, 0), time.Now()
	u.peak = max(u.peak, u.running)
}

type usageCounts struct {
	running, peak, starts int
	busy                  time.Duration
}

func (u *usage) now() usageCounts {
	u.add(0)
	u.mu.Lock()
	defer u.mu.Unlock()
	return usageCounts{u.running, u.peak, u.starts, u.busy}
}

// working returns a handler that takes d, or less if its context ends, and counts in each usage.
func working(d time.Duration, usages ...*usage) Handler[load] {
	return func(ctx context.Context, _ *Task[load]) error {
		for _, u := range usages {
			u.add(1)
			defer u.add(-1)
		}
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// handled is a queue with one Handle call, which ends with its node at the latest.
type handled struct {
	*Queue[load]
	stop func() // returns when Handle has
}

func handleQueue(t *testing.T, n *node, name string, cfg Config, w Workers, h Handler[load]) handled {
	t.Helper()
	q, err := Open[load](n, name, cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var call sync.WaitGroup
	call.Go(func() {
		if err := q.Handle(ctx, h, w); err != nil {
			assert.ErrorIs(t, err, consensus.ErrClosed)
		}
	})
	synctest.Wait()
	stop := func() { cancel(); call.Wait() }
	t.Cleanup(stop)
	return handled{q, stop}
}

func (q handled) fill(t *testing.T, n int) []TaskID {
	t.Helper()
	ids, err := q.SubmitSlice(t.Context(), make([]load, n))
	require.NoError(t, err)
	return ids
}

// occupy gives every worker of a pool a task that takes d, and waits until the pool has stalled.
func occupy(t *testing.T, n *node, pool *Pool, d time.Duration) handled {
	t.Helper()
	pass(100 * time.Millisecond) // the other queues are found empty
	var u usage
	q := handleQueue(t, n, "occupier", Config{}, Workers{Pool: pool}, working(d, &u))
	q.fill(t, pool.shared.Size)
	pass(time.Second)
	require.Equal(t, pool.shared.Size, u.now().running)
	return q
}

// queueCommands counts the commands of workers and submitters. Each is one log entry here.
func queueCommands(w *world) (n int) {
	w.set(func() {
		for op, count := range w.applied {
			if op != command.OpKeepAlive {
				n += count
			}
		}
	})
	return n
}

func TestWeightsDivideThePoolsWorkers(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const ms, s = time.Millisecond, time.Second
	for _, lengths := range [][3]time.Duration{
		{ms, ms, ms}, {20 * ms, 20 * ms, 20 * ms}, {200 * ms, 200 * ms, 200 * ms}, {5 * s, 5 * s, 5 * s},
		{ms, 200 * ms, s}, {s, 20 * ms, ms},
	} {
		t.Run(fmt.Sprint(lengths), func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
				pool, weights := NewPool(10), []int{6, 3, 1}
				// Shares are reached once the tasks that started first have ended.
				settle := max(lengths[0], lengths[1], lengths[2]) + 100*ms
				window := max(300*ms, 4*min(lengths[0], lengths[1], lengths[2]))
				var all usage
				var each [3]usage
				for i, weight := range weights {
					q := handleQueue(t, nodes[0], fmt.Sprint("q", i), Config{}, Workers{Pool: pool, Weight: weight}, working(lengths[i], &all, &each[i]))
					q.fill(t, (weight+1)*int((settle+window)/lengths[i])+1000)
				}
				pass(settle)
				before := []usageCounts{each[0].now(), each[1].now(), each[2].now()}
				pass(window)
				for i, weight := range weights {
					workers := float64(each[i].now().busy-before[i].busy) / float64(window)
					t.Logf("weight %d: %.2f workers", weight, workers)
					assert.InEpsilon(t, weight, workers, 0.1)
				}
				require.Equal(t, 10, all.now().peak)
			})
		})
	}
}

func TestWeightsHoldWithMoreBusyQueuesThanWorkers(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	const size, slowQueues, window = 10, 12, 10 * time.Second
	for _, weight := range []int{1, 2, 18} {
		bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
			pool := NewPool(size)
			var quick usage
			var slow [slowQueues]usage
			for i := range slow {
				length := time.Second + time.Duration(i)*10*time.Millisecond
				handleQueue(t, nodes[0], fmt.Sprint("slow", i), Config{}, Workers{Pool: pool}, working(length, &slow[i])).fill(t, 20)
			}
			handleQueue(t, nodes[0], "quick", Config{}, Workers{Pool: pool, Weight: weight}, working(100*time.Millisecond, &quick)).fill(t, 1000)
			pass(2 * time.Second)
			before := quick.now().busy
			pass(window)
			share := float64(size*weight) / float64(weight+slowQueues)
			// At each end of the window, a queue may be ahead or behind by one slow task.
			assert.InDelta(t, share, float64(quick.now().busy-before)/float64(window), 0.2, "weight %d", weight)
			for i := range slow {
				assert.GreaterOrEqual(t, slow[i].now().starts, 3, "queue %d beside a weight of %d", i, weight)
			}
		})
	}
}

func TestAQueueOwesNothingForWorkersThatNobodyElseWanted(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewPool(1)
		var early, late usage
		q := handleQueue(t, nodes[0], "late", Config{}, Workers{Pool: pool}, working(time.Second, &late))
		handleQueue(t, nodes[0], "early", Config{}, Workers{Pool: pool}, working(time.Second, &early)).fill(t, 50)
		pass(20500 * time.Millisecond)
		q.fill(t, 50)
		pass(10 * time.Second)
		require.InDelta(t, 5, late.now().starts, 1)
	})
}

func TestWeightsTakeTurnsInAPoolOfOne(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewPool(1)
		var heavy, light usage
		handleQueue(t, nodes[0], "heavy", Config{}, Workers{Pool: pool, Weight: 9}, working(100*time.Millisecond, &heavy)).fill(t, 100)
		handleQueue(t, nodes[0], "light", Config{}, Workers{Pool: pool}, working(100*time.Millisecond, &light)).fill(t, 100)
		pass(5 * time.Second)
		require.InDelta(t, 44, heavy.now().starts, 2)
		require.InDelta(t, 5, light.now().starts, 1)
	})
}

func TestNLimitsAPooledQueueAndOthersGetItsUnusedShare(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewPool(10)
		var limited, other usage
		handleQueue(t, nodes[0], "empty", Config{}, Workers{Pool: pool, Weight: 100}, working(time.Second))
		handleQueue(t, nodes[0], "limited", Config{}, Workers{Pool: pool, Weight: 100, N: 2}, working(time.Second, &limited)).fill(t, 100)
		q := handleQueue(t, nodes[0], "other", Config{}, Workers{Pool: pool}, working(time.Second, &other))
		q.fill(t, 100)
		pass(3500 * time.Millisecond)
		require.Equal(t, []int{2, 8}, []int{limited.now().peak, other.now().running})
		require.Equal(t, 8, statsOf(t, q.Queue).Running, "long tasks are not claimed ahead")
	})
}

func TestAHigherPriorityGetsEveryFreeWorkerButInterruptsNothing(t *testing.T) {
	t.Parallel()
	for _, length := range []time.Duration{10 * time.Millisecond, time.Second} {
		bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
			pool := NewPool(4)
			var low, high usage
			urgent := handleQueue(t, nodes[0], "high", Config{}, Workers{Pool: pool}, working(length, &high))
			q := handleQueue(t, nodes[0], "low", Config{}, Workers{Pool: pool, Priority: -1, Weight: 100}, working(length, &low))
			ids := q.fill(t, 200)
			pass(length * 5 / 2)
			urgent.fill(t, 40)
			before := low.now().starts
			pass(9 * length)
			require.Equal(t, []int{before, 4}, []int{low.now().starts, high.now().running})
			pass(5 * length)
			require.Equal(t, []int{40, 4}, []int{high.now().starts, low.now().peak})
			require.Greater(t, low.now().starts, before)
			requireEnd(t, q.Queue, ids[before-1], "done", 1)
		})
	}
}

func TestAFullPoolLeavesTasksToOtherNodes(t *testing.T) {
	t.Parallel()
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		pool := NewPool(2)
		var here, there usage
		q := handleQueue(t, nodes[0], "q", Config{}, Workers{Pool: pool}, working(time.Millisecond, &here))
		occupy(t, nodes[0], pool, time.Hour)
		handleQueue(t, nodes[1], "q", Config{}, Workers{N: 2}, working(time.Millisecond, &there))
		for range 5 {
			began := time.Now()
			requireEnd(t, q.Queue, submitLoad(t, q.Queue, 0), "done", 1)
			require.Less(t, time.Since(began), 20*time.Millisecond)
		}
		require.Equal(t, []int{0, 5}, []int{here.now().starts, there.now().starts})
		require.Len(t, statsOf(t, q.Queue).Nodes, 1, "the full pool has stopped asking")
	})
}

func TestATaskThatCannotStartReturnsWithin250ms(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewPool(1)
		q := handleQueue(t, nodes[0], "q", Config{}, Workers{Pool: pool}, working(time.Millisecond))
		handleQueue(t, nodes[0], "long", Config{}, Workers{Pool: pool}, working(3*time.Second)).fill(t, 1)
		pass(50 * time.Millisecond)
		ids := q.fill(t, 3)
		pass(50 * time.Millisecond)
		require.Equal(t, 1, statsOf(t, q.Queue).Running)
		pass(210 * time.Millisecond)
		require.Equal(t, 3, statsOf(t, q.Queue).Ready)
		requireEnd(t, q.Queue, ids[0], "done", 1)
	})
}

func TestEmptyQueuesCostAPoolNoLogEntries(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		pool := NewPool(10)
		for i := range 30 {
			handleQueue(t, nodes[0], fmt.Sprint("empty", i), Config{}, Workers{Pool: pool}, working(time.Second))
		}
		q := handleQueue(t, nodes[0], "q", Config{}, Workers{Pool: pool}, working(5*time.Second))
		perTask := func(tasks int, run func()) float64 {
			before := queueCommands(w)
			run()
			return float64(queueCommands(w)-before) / float64(tasks)
		}
		pass(time.Second)
		require.Zero(t, perTask(1, func() { pass(time.Minute) }), "idle")

		light := perTask(4, func() {
			for range 4 {
				q.fill(t, 1)
				pass(6 * time.Second)
			}
		})
		for range 10 { // so that the tasks end at different times, and share no command
			q.fill(t, 1)
			pass(500 * time.Millisecond)
		}
		q.fill(t, 100)
		pass(5250 * time.Millisecond)
		busy := perTask(40, func() { pass(20 * time.Second) })
		t.Logf("entries for each task: %.2f under light load, with its submit; %.2f with a backlog", light, busy)
		require.LessOrEqual(t, light, 5.0)
		require.LessOrEqual(t, busy, 2.0)
	})
}

func TestInvalidUsesOfAPoolAreRefused(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		refused := func(err error, text string) {
			t.Helper()
			assert.ErrorIs(t, err, consensus.ErrInvalid)
			assert.ErrorContains(t, err, text)
		}
		pool, h := NewPool(2), working(time.Millisecond)
		q := handleQueue(t, nodes[0], "q", Config{}, Workers{Pool: pool}, h)
		for text, w := range map[string]Workers{
			"has 0 workers":        {Pool: NewPool(0)},
			"has -1 workers":       {Pool: NewPool(-1), N: 1},
			"has 65537 workers":    {Pool: NewPool(1<<16 + 1)},
			"Workers.Weight is -1": {Pool: pool, Weight: -1},
			"Pool is nil":          {Weight: 1},
			"would have no effect": {Priority: -1},
			"is already set":       {Pool: pool},
			"another Handle call":  {Pool: NewPool(1)},
		} {
			refused(q.Handle(ctx, h, w), text)
		}
		refused(q.HandleBatch(ctx, func(context.Context, []*BatchTask[load]) error { return nil }, Batch{}, Workers{Pool: pool}), "HandleBatch")
		volatile, err := Open[load](nodes[0], "volatile", Config{Mode: Volatile})
		require.NoError(t, err)
		refused(volatile.Handle(ctx, h, Workers{Pool: pool}), "needs a durable queue")
		requireEnd(t, q.Queue, submitLoad(t, q.Queue, 0), "done", 1)
	})
}
