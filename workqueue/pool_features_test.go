package workqueue

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func poolBubble(t *testing.T, nodes int, f func(t *testing.T, w *world, nodes []*node)) {
	t.Parallel()
	bubble(t, nodes, f)
}

func TestAHandlerThatWaitsForATaskFreesItsWorker(t *testing.T) {
	t.Parallel()
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		pool := NewPool(1)
		var all, waiting usage
		work := working(100*time.Millisecond, &all)
		children := handleQueue(t, nodes[0], "children", Config{}, Workers{Pool: pool}, work)
		if pooled := children; mode == Volatile { // it cannot use the pool, but its tasks may wait for one that does
			children = handleQueue(t, nodes[0], "volatile", Config{Mode: Volatile}, Workers{N: 3}, func(ctx context.Context, _ *Task[load]) error {
				return submitAndWait(ctx, pooled.Queue)
			})
		}
		parents := handleQueue(t, nodes[0], "parents", Config{}, Workers{Pool: pool, N: 3, Priority: 1}, func(ctx context.Context, task *Task[load]) error {
			waiting.add(1)
			defer waiting.add(-1)
			assert.NoError(t, submitAndWait(ctx, children.Queue))
			return work(ctx, task)
		})
		for _, id := range parents.fill(t, 6) {
			requireEnd(t, parents.Queue, id, "done", 1)
		}
		require.Equal(t, []int{1, 3}, []int{all.now().peak, waiting.now().peak}, "waiters count only against N")
	})
}

func submitAndWait(ctx context.Context, q *Queue[load]) error {
	id, err := q.Submit(ctx, load{})
	if err == nil {
		_, err = q.Wait(ctx, id)
	}
	return err
}

func TestAWaiterTakesTheNextFreeWorkerUnlessItsContextHasEnded(t *testing.T) {
	t.Parallel()
	for patience, want := range map[time.Duration]time.Duration{time.Hour: 10 * time.Second, 2 * time.Second: 2 * time.Second} {
		bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
			pool := NewPool(1)
			child := handleQueue(t, nodes[0], "child", Config{}, Workers{}, working(time.Second))
			long := handleQueue(t, nodes[0], "long", Config{}, Workers{Pool: pool, Priority: 1}, working(10*time.Second))
			parent := handleQueue(t, nodes[0], "parent", Config{}, Workers{Pool: pool}, func(ctx context.Context, _ *Task[load]) error {
				long.fill(t, 3)
				ctx, cancel := context.WithTimeout(ctx, patience)
				defer cancel()
				began := time.Now()
				assert.NoError(t, submitAndWait(ctx, child.Queue))
				assert.InDelta(t, want, time.Since(began), float64(100*time.Millisecond))
				return nil
			})
			requireEnd(t, parent.Queue, submitLoad(t, parent.Queue, 0), "done", 1)
		})
	}
}

func TestWaitingForAFinishedTaskKeepsTheWorker(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewPool(1)
		child := handleQueue(t, nodes[0], "child", Config{}, Workers{}, working(time.Millisecond))
		finished := submitLoad(t, child.Queue, 0)
		long := handleQueue(t, nodes[0], "long", Config{}, Workers{Pool: pool}, working(time.Hour))
		parent := handleQueue(t, nodes[0], "parent", Config{}, Workers{Pool: pool}, func(ctx context.Context, _ *Task[load]) error {
			long.fill(t, 1)
			pass(time.Second)
			_, err := child.Wait(ctx, finished)
			return err
		})
		requireEnd(t, parent.Queue, submitLoad(t, parent.Queue, 0), "done", 1)
	})
}

func TestGroupProgressFreesTheWorker(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		pool := NewPool(1)
		var all usage
		members := handleQueue(t, nodes[0], "members", Config{}, Workers{Pool: pool}, working(time.Second, &all))
		parent := handleQueue(t, nodes[0], "parent", Config{}, Workers{Pool: pool}, func(ctx context.Context, _ *Task[load]) error {
			g, err := members.OpenGroup(ctx, load{})
			assert.NoError(t, err)
			_, err = members.SubmitSlice(ctx, make([]load, 3), InGroup(g))
			assert.NoError(t, err)
			assert.NoError(t, members.CloseGroup(ctx, g.ID))
			for range members.GroupProgress(ctx, g.ID) {
				assert.Zero(t, all.now().running, "the loop's body has the worker")
			}
			return nil
		})
		requireEnd(t, parent.Queue, submitLoad(t, parent.Queue, 0), "done", 1)
		require.GreaterOrEqual(t, all.now().starts, 3)
	})
}

func TestAHungHandlerFreesItsWorkerUnlessThePoolHasOnlyOne(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ size, n, hung, others int }{{2, 0, 3, 2}, {2, 1, 1, 2}, {1, 0, 1, 0}} {
		bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
			pool := NewPool(c.size)
			hanging, release := context.WithCancel(t.Context())
			defer release()
			var hung, others usage
			q := handleQueue(t, nodes[0], "hangs", Config{Timeout: time.Second, MaxAttempts: 1}, Workers{Pool: pool, N: c.n}, func(_ context.Context, task *Task[load]) error {
				return working(time.Hour, &hung)(hanging, task)
			})
			other := handleQueue(t, nodes[0], "other", Config{}, Workers{Pool: pool}, working(time.Second, &others))
			ids := q.fill(t, 3)
			requireEnd(t, q.Queue, ids[0], "dead", 1)
			pass(12 * time.Second)
			other.fill(t, 20)
			pass(1500 * time.Millisecond)
			require.Equal(t, []int{c.hung, c.others}, []int{hung.now().running, others.now().running}, "%+v", c)

			release()
			pass(3 * time.Second)
			require.Equal(t, []int{c.size, c.size}, []int{others.now().running, others.now().peak}, "%+v", c)
		})
	}
}

func TestPanicsAndGoexitCostAPoolNoWorker(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		q := handleQueue(t, nodes[0], "q", Config{Backoff: retryAtOnce}, Workers{Pool: NewPool(1)}, func(_ context.Context, task *Task[load]) error {
			switch task.Attempt {
			case 1:
				panic("a bug")
			case 2:
				runtime.Goexit()
			}
			return nil
		})
		for _, id := range q.fill(t, 3) {
			requireEnd(t, q.Queue, id, "done", 3)
		}
	})
}

func TestAQueueAtItsLimitsLeavesThePoolToOthers(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		pool := NewPool(6)
		var capped, rated, paused, other usage
		first := Workers{Pool: pool, Priority: 1}
		p := handleQueue(t, nodes[0], "paused", Config{}, first, working(time.Second, &paused))
		require.NoError(t, p.Pause(t.Context()))
		p.fill(t, 50)
		handleQueue(t, nodes[0], "capped", Config{Concurrency: 2}, first, working(time.Second, &capped)).fill(t, 50)
		handleQueue(t, nodes[0], "rated", Config{Rate: dailyRate(3)}, first, working(time.Second, &rated)).fill(t, 50)
		handleQueue(t, nodes[0], "other", Config{}, Workers{Pool: pool}, working(time.Second, &other)).fill(t, 50)
		pass(4500 * time.Millisecond)
		require.Equal(t, []int{0, 2, 3, 4}, []int{paused.now().starts, capped.now().running, rated.now().starts, other.now().running})

		require.NoError(t, p.Resume(t.Context()))
		pass(2 * time.Second)
		require.Equal(t, []int{4, 0}, []int{paused.now().running, other.now().running})
	})
}

func TestAFullPoolWastesNoStartsOfARate(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewPool(1)
		var rated usage
		q := handleQueue(t, nodes[0], "rated", Config{Rate: Rate{Starts: 1, Per: 2500 * time.Millisecond}}, Workers{Pool: pool}, working(time.Millisecond, &rated))
		occupy(t, nodes[0], pool, 1500*time.Millisecond).fill(t, 20)
		q.fill(t, 20)
		pass(14 * time.Second)
		require.Equal(t, 5, rated.now().starts)
	})
}

func TestAPoolGoesOnAfterALostSession(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		pool := NewPool(4)
		var all usage
		a := handleQueue(t, nodes[0], "a", Config{Lease: 3 * time.Second}, Workers{Pool: pool}, working(time.Second, &all))
		b := handleQueue(t, nodes[0], "b", Config{Lease: 3 * time.Second}, Workers{Pool: pool}, working(5*time.Second, &all))
		a.fill(t, 10)
		b.fill(t, 4)
		pass(1500 * time.Millisecond)
		w.set(func() { w.noQuorum = true })
		pass(5 * time.Second)
		require.Zero(t, all.now().running)
		w.set(func() { w.noQuorum = false })
		pass(25 * time.Second)
		require.Equal(t, []int{10, 4, 4}, []int{statsOf(t, a.Queue).Done, statsOf(t, b.Queue).Done, all.now().peak})
	})
}

func TestAPoolAsksForNoTasksWhileHandlersOfALostSessionFillIt(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		stopping, release := context.WithCancel(t.Context())
		defer release()
		q := handleQueue(t, nodes[0], "q", Config{Lease: 30 * time.Second}, Workers{Pool: NewPool(2)}, func(context.Context, *Task[load]) error {
			<-stopping.Done()
			return nil
		})
		q.fill(t, 10)
		pass(time.Second)
		w.set(func() { w.noQuorum = true })
		pass(36 * time.Second)
		w.set(func() { w.noQuorum = false })
		before := queueCommands(w)
		pass(12 * time.Second) // the node has a new session, and the handlers do not count as hung yet
		require.Less(t, queueCommands(w)-before, 10)
		release()
		pass(time.Second)
		require.Equal(t, 10, statsOf(t, q.Queue).Done)
	})
}

func TestADrainingHandlerKeepsItsWorkerAndHandleCanBeCalledAgain(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		w := Workers{Pool: NewPool(2), Drain: 2 * time.Second}
		var all, second usage
		q, err := Open[load](nodes[0], "q", Config{})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		go func() { assert.NoError(t, q.Handle(ctx, working(time.Hour, &all), w)) }()
		ids := submitAll(t, q, 4)
		pass(time.Second)
		cancel()
		handleQueue(t, nodes[0], "q", Config{}, w, working(time.Second, &all, &second))
		pass(time.Second)
		require.Zero(t, second.now().starts)
		for _, id := range ids {
			requireEnd(t, q, id, "done", 1)
		}
		require.Equal(t, 2, all.now().peak)
	})
}

func TestANodeThatLeavesHandsBackWhatItsPoolHasNotFinished(t *testing.T) {
	poolBubble(t, 2, func(t *testing.T, _ *world, nodes []*node) {
		w := Workers{Pool: NewPool(1), Drain: time.Second}
		children := handleQueue(t, nodes[0], "children", Config{}, w, working(time.Hour))
		parents := handleQueue(t, nodes[0], "parents", Config{}, w, func(ctx context.Context, _ *Task[load]) error {
			return submitAndWait(ctx, children.Queue)
		})
		ids := parents.fill(t, 3)
		pass(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		require.NoError(t, nodes[0].Drain(ctx))
		q := handleQueue(t, nodes[1], "parents", Config{}, Workers{}, working(time.Millisecond))
		for _, id := range ids {
			requireEnd(t, q.Queue, id, "done", 1)
		}
	})
}

func TestACancelledTaskFreesItsWorkerOrNeverGetsOne(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewPool(1)
		var short usage
		q := handleQueue(t, nodes[0], "short", Config{}, Workers{Pool: pool}, working(time.Millisecond, &short))
		long := handleQueue(t, nodes[0], "long", Config{}, Workers{Pool: pool}, working(time.Hour))
		running := submitLoad(t, long.Queue, 0)
		pass(50 * time.Millisecond)
		ids := q.fill(t, 2)
		pass(50 * time.Millisecond)
		require.Equal(t, 1, statsOf(t, q.Queue).Running, "it is claimed, and waits for the pool")
		require.NoError(t, q.Cancel(t.Context(), ids[0], "not needed"))
		require.NoError(t, long.Cancel(t.Context(), running, "too long"))
		requireEnd(t, q.Queue, ids[1], "done", 1)
		require.Equal(t, 1, short.now().starts)
	})
}

func TestBurstsStillMergeWhileAPoolIsFull(t *testing.T) {
	t.Parallel()
	// The first task is claimed and handed back, which frees a key that lasts until the start.
	for name, c := range map[string]struct {
		option func() TaskOption
		last   int32
	}{
		"Debounce":           {func() TaskOption { return Debounce("k", 100*time.Millisecond) }, 5},
		"UniqueUntilStarted": {func() TaskOption { return UniqueUntilStarted("k") }, 2},
	} {
		bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
			pool := NewPool(1)
			var runs, last atomic.Int32
			q := handleQueue(t, nodes[0], "q", Config{}, Workers{Pool: pool}, func(_ context.Context, task *Task[load]) error {
				runs.Add(1)
				last.Store(int32(task.Payload.N))
				return nil
			})
			occupy(t, nodes[0], pool, 5*time.Second)
			for i := 1; i <= 5; i++ {
				if _, err := q.Submit(t.Context(), load{i}, c.option()); err != nil {
					require.ErrorIs(t, err, ErrDuplicate)
				}
				pass(500 * time.Millisecond)
			}
			require.Zero(t, runs.Load(), name)
			pass(3 * time.Second)
			require.Equal(t, c.last, last.Load(), name)
			require.LessOrEqual(t, runs.Load(), int32(2), name)
		})
	}
}

func TestReservationsAndUnpooledWorkersAreOutsideThePool(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewPool(1)
		q := handleQueue(t, nodes[0], "q", Config{}, Workers{Pool: pool, Priority: 1}, working(time.Millisecond))
		long := occupy(t, nodes[0], pool, 3*time.Second)
		id := submitLoad(t, q.Queue, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r, err := q.Reserve(ctx, time.Hour)
		require.NoError(t, err)
		require.Equal(t, id, r.ID)
		requireEnd(t, long.Queue, submitLoad(t, long.Queue, 0), "done", 1) // the reservation keeps no worker
		require.NoError(t, r.Ack(t.Context()))

		long.fill(t, 1)
		pass(time.Second)
		var unpooled usage
		handleQueue(t, nodes[0], "q", Config{}, Workers{N: 2}, working(100*time.Millisecond, &unpooled))
		q.fill(t, 6)
		pass(time.Second)
		require.Equal(t, []int{6, 2}, []int{unpooled.now().starts, unpooled.now().peak})
	})
}

func TestTasksAreStolenFromAPoolButNotByAFullOne(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, full := range []bool{false, true} {
		bubble(t, 2, func(t *testing.T, _ *world, nodes []*node) {
			thiefPool := NewPool(2)
			thief := handleQueue(t, nodes[1], "q", Config{}, Workers{Pool: thiefPool}, working(2*time.Millisecond))
			var starts atomic.Int32
			victim := handleQueue(t, nodes[0], "q", Config{}, Workers{Pool: NewPool(1)}, func(context.Context, *Task[load]) error {
				if pass(time.Millisecond); starts.Add(1) == 4 { // by now it has claimed many ahead
					pass(200 * time.Millisecond)
				}
				return nil
			})
			if full {
				occupy(t, nodes[1], thiefPool, time.Hour)
			}
			victim.fill(t, 150)
			for range 150 {
				nodes[1].peer.probe(nodes[0].peer)
				pass(5 * time.Millisecond)
			}
			rows, err := thief.Steals(t.Context())
			require.NoError(t, err)
			require.Empty(t, rows[1].By)
			require.Equal(t, full, len(rows[0].By) == 0, "%+v", rows)
			require.Equal(t, 150, statsOf(t, thief.Queue).Done)
		})
	}
}

func TestATaskThatWaitsForAPoolIsNotWithoutWorkers(t *testing.T) {
	poolBubble(t, 2, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewPool(1)
		q := handleQueue(t, nodes[0], "q", Config{}, Workers{Pool: pool}, working(time.Millisecond))
		occupy(t, nodes[0], pool, time.Hour)
		elsewhere, err := Open[load](nodes[1], "q", Config{})
		require.NoError(t, err)
		id := submitLoad(t, elsewhere, 0)
		requireReason := func(want WaitReason) {
			t.Helper()
			pass(time.Second)
			for _, q := range []*Queue[load]{q.Queue, elsewhere} {
				info, err := q.Info(t.Context(), id)
				require.NoError(t, err)
				require.Equal(t, want, info.Waiting.Reason)
				for info, err := range q.List(t.Context(), Filter{States: []string{"ready"}}) {
					require.NoError(t, err)
					require.Equal(t, want, info.Waiting.Reason)
				}
			}
		}
		requireReason(WaitBusy)
		q.stop()
		requireReason(WaitNoWorker)
	})
}

func TestAWaiterExceedsThePoolOnlyToAvoidItsTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		size, peak int
		timeout    time.Duration
		state      string
	}{
		"at risk":        {2, 3, 10 * time.Second, "done"},
		"a long timeout": {2, 2, time.Minute, "done"},
		"no timeout":     {2, 2, 0, "done"},
		"a pool of one":  {1, 1, 10 * time.Second, "dead"},
	} {
		t.Run(name, func(t *testing.T) {
			poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
				pool := NewPool(c.size)
				var all usage
				child := handleQueue(t, nodes[0], "child", Config{}, Workers{}, working(100*time.Millisecond))
				long := handleQueue(t, nodes[0], "long", Config{}, Workers{Pool: pool}, working(20*time.Second, &all))
				parent := handleQueue(t, nodes[0], "parent", Config{Timeout: c.timeout, MaxAttempts: 1}, Workers{Pool: pool}, func(ctx context.Context, task *Task[load]) error {
					long.fill(t, c.size)
					for range 10 {
						if err := submitAndWait(ctx, child.Queue); err != nil {
							return err
						}
					}
					return working(time.Second, &all)(ctx, task)
				})
				requireEnd(t, parent.Queue, submitLoad(t, parent.Queue, 0), c.state, 1)
				require.Equal(t, c.peak, all.now().peak)
			})
		})
	}
}

func TestABurstSpreadsOverIdlePoolsAlsoAfterTheyWereFull(t *testing.T) {
	poolBubble(t, 3, func(t *testing.T, _ *world, nodes []*node) {
		var used [3]usage
		var q handled
		for i, n := range nodes {
			q = handleQueue(t, n, "videos", Config{}, Workers{Pool: NewPool(10)}, working(5*time.Second, &used[i]))
		}
		for _, burst := range []int{12, 30, 12} {
			pass(6 * time.Second)
			q.fill(t, burst)
			pass(time.Second)
			for i := range used {
				require.Equal(t, burst/3, used[i].now().running)
			}
		}
	})
}

func TestWaitersWhoseTurnComesInTimeStayWithinThePool(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		var all usage
		child := handleQueue(t, nodes[0], "child", Config{}, Workers{N: 20}, working(time.Second))
		parents := handleQueue(t, nodes[0], "parents", Config{Timeout: 15 * time.Second}, Workers{Pool: NewPool(2), N: 20}, func(ctx context.Context, task *Task[load]) error {
			assert.NoError(t, submitAndWait(ctx, child.Queue))
			return working(time.Second, &all)(ctx, task)
		})
		for _, id := range parents.fill(t, 20) {
			requireEnd(t, parents.Queue, id, "done", 1)
		}
		require.Equal(t, 2, all.now().peak)
	})
}

func TestANearlyFullPoolClaimsLittleOfABurst(t *testing.T) {
	poolBubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		pool := NewPool(10)
		q := handleQueue(t, nodes[0], "burst", Config{}, Workers{Pool: pool}, working(time.Minute))
		handleQueue(t, nodes[0], "long", Config{}, Workers{Pool: pool}, working(time.Minute)).fill(t, 9)
		pass(time.Second)
		q.fill(t, 10)
		pass(100 * time.Millisecond)
		stats, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.LessOrEqual(t, stats.Running, 2)
	})
}
