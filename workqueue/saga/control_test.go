package saga_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func queueOf(t *testing.T, n *node.Node) *workqueue.Queue[[]byte] {
	q, err := workqueue.Open[[]byte](n, saga.Prefix+"orders", workqueue.Config{})
	require.NoError(t, err)
	return q
}

// This fails if a worker's commit has no IfRev: it would overwrite the abort.
func TestAbortDuringAStepUndoesThatStepFirst(t *testing.T) {
	for steps, calls := range map[string]string{"abc": "a b -b -a", "ab": "a b -b -a", "abF": "a b -b -a", "nbF": "n b -b"} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			var sc script
			hold, entered, release := gate()
			sc.on("b", hold)
			s := serve(t, n, sc.steps(steps)...)
			require.NoError(t, s.Start(t.Context(), "o1", ""))
			<-entered
			require.NoError(t, s.Abort(t.Context(), "o1", "customer cancelled"))
			require.NoError(t, s.Abort(t.Context(), "o1", "again"))
			time.Sleep(time.Second)
			require.Len(t, sc.calls(), 2, "no Undo runs beside its Do")
			require.Equal(t, saga.Undoing, unfinished(t, s)[0].Status)
			close(release)
			run := wait(t, s, "o1")
			require.Equal(t, strings.Fields(calls), sc.calls())
			require.Equal(t, strings.ReplaceAll(calls, " ", ""), run.State, "the Undo sees what its Do has stored")
			require.Equal(t, saga.Undone, run.Status)
			require.Equal(t, "aborted: customer cancelled", run.Err)
			require.NoError(t, s.Abort(t.Context(), "o1", ""))
		})
	}
}

func TestAbortEndsTheWaitForTheNextAttempt(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		var sc script
		waiting := make(chan struct{})
		sc.on("n", func(_ context.Context, c saga.Call, _ *string) error {
			if c.Attempt == 6 {
				close(waiting)
			}
			return errDown
		})
		steps := sc.steps("an")
		steps[1].Attempts = 100
		s := serve(t, n, steps...)
		require.NoError(t, s.Start(t.Context(), "o1", ""))
		<-waiting
		time.Sleep(time.Second)
		aborted := time.Now()
		require.NoError(t, s.Abort(t.Context(), "o1", ""))
		require.Equal(t, "a-a", wait(t, s, "o1").State)
		require.Less(t, time.Since(aborted), 5*time.Second)
	})
}

func TestAbortIsRefusedOnceTheFinalStepMayHaveBegun(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		var sc script
		hold, entered, release := gate()
		sc.on("F", hold)
		sc.on("c", returns(errDown))
		s := serve(t, n, sc.steps("aFc")...)
		require.ErrorIs(t, s.Abort(t.Context(), "o1", ""), saga.ErrNotFound)
		require.NoError(t, s.Start(t.Context(), "o1", ""))
		<-entered
		require.ErrorIs(t, s.Abort(t.Context(), "o1", ""), saga.ErrTooLate)
		require.ErrorIs(t, s.Redrive(t.Context(), "o1"), saga.ErrNotStuck)
		close(release)
		require.Equal(t, saga.Stuck, wait(t, s, "o1").Status)
		require.ErrorIs(t, s.Abort(t.Context(), "o1", ""), saga.ErrTooLate)
		sc.on("c", nil)
		require.NoError(t, s.Redrive(t.Context(), "o1"))
		require.Equal(t, saga.Run[string]{ID: "o1", Status: saga.Done, State: "aFc"}, wait(t, s, "o1"))
		require.ErrorIs(t, s.Abort(t.Context(), "o1", ""), saga.ErrTooLate)
		require.ErrorIs(t, s.Redrive(t.Context(), "o1"), saga.ErrNotStuck)
	})
}

func TestRedriveRestoresTheAttemptsAndRemovesTheDeadTask(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		sc := script{hooks: map[string]hook{"b": returns(saga.Fail(errDown)), "-a": returns(errDown)}}
		s := serve(t, n, sc.steps("ab")...)
		deadTasks := func() int {
			time.Sleep(time.Second)
			stats, err := queueOf(t, n).Stats(t.Context())
			require.NoError(t, err)
			return stats.Dead
		}
		require.Equal(t, saga.Stuck, execute(t, s, "o1", "").Status)
		require.Equal(t, 1, deadTasks())
		require.NoError(t, s.Redrive(t.Context(), "o1"))
		require.Equal(t, saga.Stuck, wait(t, s, "o1").Status)
		require.Equal(t, 1, deadTasks())
		sc.on("-a", nil)
		require.NoError(t, s.Redrive(t.Context(), "o1"))
		require.Equal(t, saga.Undone, wait(t, s, "o1").Status)
		require.Equal(t, strings.Fields("a b -b -a -a -a -a -a"), sc.calls())
		require.Zero(t, deadTasks())
	})
}

func TestARedriveThatTimesOutAfterItsCommitLeavesNoDeadTask(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		sc := script{hooks: map[string]hook{"b": returns(saga.Fail(errDown))}}
		s, operator := serve(t, n, sc.steps("Fb")...), open(t, n, sc.steps("Fb")...)
		saga.InterceptWrites(operator, func(ctx context.Context, write func(context.Context) error) error {
			defer time.Sleep(2 * time.Second)
			return write(ctx)
		})
		requireDead := func(count int) {
			stats, err := queueOf(t, n).Stats(t.Context())
			require.NoError(t, err)
			require.Equal(t, count, stats.Dead)
		}
		require.Equal(t, saga.Stuck, execute(t, s, "redriven", "").Status)
		require.Equal(t, saga.Stuck, execute(t, s, "stuck", "").Status)
		sc.on("b", nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.NoError(t, operator.Redrive(ctx, "redriven"))
		requireDead(2)
		time.Sleep(time.Minute)
		requireDead(1)
	})
}

func TestRedriveWorksWhileTheOldTaskIsStillRunning(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		sc := script{hooks: map[string]hook{"F": returns(saga.Fail(errDown)), "-F": returns(saga.Fail(errDown))}}
		worker, s := open(t, n, sc.steps("F")...), open(t, n, sc.steps("F")...)
		saga.InterceptWrites(worker, func(ctx context.Context, write func(context.Context) error) error {
			defer time.Sleep(time.Second)
			return write(ctx)
		})
		handle(t, worker, 1)
		require.Equal(t, saga.Stuck, execute(t, s, "o1", "").Status)
		sc.on("-F", nil)
		require.NoError(t, s.Redrive(t.Context(), "o1"))
		require.Equal(t, saga.Undone, wait(t, s, "o1").Status)
	})
}

// crashingCluster works on a saga with three nodes, and restarts each node whose step crashes it.
// run serves those crashes until the run o1 is finished or stuck.
func crashingCluster(t *testing.T, letters string, crashes func(step string, crashesSoFar int) bool) (observer *saga.Saga[string], run func() saga.Run[string]) {
	c := nodetest.New(t, 4)
	crash := make(chan int)
	var mu sync.Mutex
	counts := map[string]int{}
	begin := func(i int) {
		var sc script
		for letter := range strings.SplitSeq(letters, "") {
			sc.on(letter, func(ctx context.Context, _ saga.Call, _ *string) error {
				mu.Lock()
				fatal := crashes(letter, counts[letter])
				counts[letter]++
				mu.Unlock()
				if fatal {
					crash <- i
					<-ctx.Done()
				}
				return ctx.Err()
			})
		}
		serve(t, c.Node(i), sc.steps(letters)...)
	}
	for i := range 3 {
		begin(i)
	}
	observer = open(t, c.Node(3), new(script).steps(letters)...)
	return observer, func() saga.Run[string] {
		for began := time.Now(); ; {
			select {
			case i := <-crash:
				c.Crash(i)
				c.Restart(i)
				begin(i)
				began = time.Now()
			case <-time.After(time.Second):
				run, err := observer.Get(t.Context(), "o1")
				require.NoError(t, err)
				if run.Status != saga.Running && run.Status != saga.Undoing {
					return run
				}
				require.Less(t, time.Since(began), 2*time.Minute)
			}
		}
	}
}

func TestAStepThatKillsItsNodesMakesTheRunStuck(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, run := crashingCluster(t, "abc", func(step string, _ int) bool { return step == "b" })
		require.NoError(t, s.Start(t.Context(), "o1", ""))
		stuck := run()
		require.Equal(t, saga.Stuck, stuck.Status)
		require.Equal(t, "b", stuck.Step)
		require.Contains(t, stuck.Err, "lost")
		require.NoError(t, s.Abort(t.Context(), "o1", ""))
		require.Equal(t, "a-b-a", run().State)
	})
}

func TestOneCrashInEachStepDoesNotMakeTheRunStuck(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, run := crashingCluster(t, "abcde", func(_ string, before int) bool { return before == 0 })
		require.NoError(t, s.Start(t.Context(), "o1", ""))
		require.Equal(t, saga.Run[string]{ID: "o1", Status: saga.Done, State: "abcde"}, run())
	})
}

func TestTheSweepFindsOnlyTheRunWhoseTaskWasPurged(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		s, q := serve(t, n, new(script).steps("ab")...), queueOf(t, n)
		require.NoError(t, q.Pause(t.Context()))
		require.NoError(t, s.Start(t.Context(), "o1", ""))
		require.NoError(t, s.Start(t.Context(), "o2", ""))
		time.Sleep(45 * time.Second) // past the first sweep, which is never skipped
		purged, err := q.Purge(t.Context(), workqueue.Filter{States: []string{"ready"}, Limit: 1})
		require.NoError(t, err)
		require.Equal(t, 1, purged)
		began := time.Now()
		require.Equal(t, saga.Stuck, wait(t, s, "o1").Status)
		require.Less(t, time.Since(began), 2*time.Minute)
		require.NoError(t, q.Resume(t.Context()))
		require.NoError(t, s.Redrive(t.Context(), "o1"))
		require.Equal(t, "ab", wait(t, s, "o1").State)
		require.Equal(t, "ab", wait(t, s, "o2").State)
	})
}
