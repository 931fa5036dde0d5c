package saga_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestARunEndsAsItsStepsDecide(t *testing.T) {
	testsize.Large(t)
	refuse, down := returns(saga.Fail(errors.New("refused"))), returns(errDown)
	once := func(_ context.Context, c saga.Call, _ *string) error {
		if c.Attempt == 1 {
			return errDown
		}
		return nil
	}
	panics := func(context.Context, saga.Call, *string) error { panic("boom") }
	exits := func(context.Context, saga.Call, *string) error { runtime.Goexit(); return nil }
	hangs := func(ctx context.Context, _ saga.Call, _ *string) error { <-ctx.Done(); return ctx.Err() }
	grows := func(_ context.Context, _ saga.Call, state *string) error {
		*state = strings.Repeat("x", saga.MaxState)
		return nil
	}
	type hooks = map[string]hook
	for name, c := range map[string]struct {
		steps            string
		hooks            hooks
		calls            string
		status           saga.Status
		step, err, state string
	}{
		"all succeed": {"abc", nil, "a b c", saga.Done, "", "", "abc"},
		"a retry starts from the last committed state": {"abc", hooks{"b": once}, "a b b c", saga.Done, "", "", "abc"},
		"Fail":                          {"abc", hooks{"b": refuse}, "a b -b -a", saga.Undone, "b", "refused", "a-b-a"},
		"wrapped Fail":                  {"a", hooks{"a": returns(fmt.Errorf("pay: %w", saga.Fail(nil)))}, "a -a", saga.Undone, "a", "pay: the step failed", "-a"},
		"attempts exhausted":            {"abc", hooks{"c": down}, "a b c c -c -b -a", saga.Undone, "c", "service down", "ab-c-b-a"},
		"nil Undo":                      {"nab", hooks{"b": refuse}, "n a b -b -a", saga.Undone, "b", "refused", "na-b-a"},
		"nothing to undo":               {"n", hooks{"n": refuse}, "n", saga.Undone, "n", "refused", ""},
		"each Undo has its attempts":    {"ab", hooks{"b": down, "-b": once, "-a": once}, "a b b -b -b -a -a", saga.Undone, "b", "service down", "a-b-a"},
		"Undo exhausted":                {"ab", hooks{"b": refuse, "-a": down}, "a b -b -a -a", saga.Stuck, "a", `service down (undoing from step "b": refused)`, "a-b"},
		"Fail of an Undo":               {"ab", hooks{"b": down, "-b": refuse}, "a b b -b", saga.Stuck, "b", "refused", "a"},
		"Fail of the final step":        {"aFc", hooks{"F": refuse}, "a F -F -a", saga.Undone, "F", "refused", "a-F-a"},
		"final step exhausted":          {"aFc", hooks{"F": down}, "a F F", saga.Stuck, "F", "service down", "a"},
		"Fail after the final step":     {"aFc", hooks{"c": refuse}, "a F c", saga.Stuck, "c", "refused", "aF"},
		"panic":                         {"ab", hooks{"b": panics}, "a b b -b -a", saga.Undone, "b", "saga_test.go:", "a-b-a"},
		"panic in an Undo":              {"a", hooks{"a": refuse, "-a": panics}, "a -a -a", saga.Stuck, "a", ": boom", ""},
		"Goexit":                        {"ab", hooks{"b": exits}, "a b b -b -a", saga.Undone, "b", "Goexit", "a-b-a"},
		"timeout":                       {"ab", hooks{"b": hangs}, "a b b -b -a", saga.Undone, "b", "attempt timed out", "a-b-a"},
		"Discard is a plain error":      {"a", hooks{"a": returns(workqueue.Discard(errDown))}, "a a -a", saga.Undone, "a", "service down", "-a"},
		"a huge error":                  {"a", hooks{"a": returns(errors.New(strings.Repeat("é", 1<<20)))}, "a a -a", saga.Undone, "a", "éé", "-a"},
		"state too large":               {"ab", hooks{"b": grows}, "a b -b -a", saga.Undone, "b", "at most 65536", "a-b-a"},
		"state too large in final step": {"aF", hooks{"F": grows}, "a F", saga.Stuck, "F", "at most 65536", "a"},
		"state too large in an Undo":    {"ab", hooks{"b": refuse, "-b": grows}, "a b -b", saga.Stuck, "b", "at most 65536", "a"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *node.Node) {
				sc := script{hooks: c.hooks}
				s := serve(t, n, sc.steps(c.steps)...)
				run := execute(t, s, "o1", "")
				require.Equal(t, strings.Fields(c.calls), sc.calls())
				require.Contains(t, run.Err, c.err)
				require.Equal(t, c.err == "", run.Err == "")
				require.Equal(t, saga.Run[string]{ID: "o1", Step: c.step, Err: run.Err, Status: c.status, State: c.state}, run)
				require.Equal(t, run, wait(t, s, "o1"))
				if c.status == saga.Stuck {
					require.Equal(t, []saga.Run[string]{run}, unfinished(t, s))
				} else {
					require.Empty(t, unfinished(t, s))
				}
			})
		})
	}
}

func TestAStepHasFiveAttemptsWithOneKeyAndGrowingPauses(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		var calls []saga.Call
		var times []time.Time
		fn := func(ctx context.Context, c saga.Call, _ *int) error {
			deadline, _ := ctx.Deadline()
			assert.Equal(t, time.Minute, time.Until(deadline))
			if calls, times = append(calls, c), append(times, time.Now()); c.Undo {
				return nil
			}
			return errDown
		}
		execute(t, serve(t, n, saga.Step[int]{Name: "pay", Do: fn, Undo: fn}), "o1", 0)
		require.Len(t, calls, 6)
		for i := range 5 {
			require.Equal(t, saga.Call{Key: "orders/o1/pay", Attempt: i + 1}, calls[i])
		}
		for i := range 4 {
			require.GreaterOrEqual(t, times[i+1].Sub(times[i]), time.Second<<i/2)
		}
		require.Equal(t, saga.Call{Key: "orders/o1/pay", Undo: true, Attempt: 1}, calls[5])
	})
}

func TestCallKeysAreDistinctShortAndPrintable(t *testing.T) {
	long := strings.Repeat("ü", 120)
	seen := map[string]bool{}
	for _, c := range [][3]string{{"a/b", "c", "d"}, {"a", "b/c", "d"}, {"a", "b", "c/d"}, {"a", "b%2Fc", "d"}, {"a", " b ", "d"}, {long, "1", "d"}, {long, "2", "d"}} {
		key := saga.CallKey(c[0], c[1], c[2])
		require.Regexp(t, `^[!-~]{1,128}$`, key)
		require.False(t, seen[key], key)
		seen[key] = true
	}
}

func TestStartIsIdempotentWhileTheRunIsKept(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		runs := 0
		s, err := saga.Open(n, "orders", saga.Config{Retain: 10 * time.Second}, saga.Step[map[string]int]{Name: "count",
			Do: func(_ context.Context, _ saga.Call, state *map[string]int) error {
				runs++
				(*state)["a"]++
				return nil
			}})
		require.NoError(t, err)
		input := map[string]int{"a": 1, "b": 2, "c": 3, "d": 4, "e": 5}
		repeat := func() {
			var all sync.WaitGroup
			for range 8 {
				all.Go(func() { assert.NoError(t, s.Start(t.Context(), "o1", input)) })
			}
			all.Wait()
			require.ErrorIs(t, s.Start(t.Context(), "o1", map[string]int{"a": 2}), consensus.ErrKeyTaken)
		}
		repeat()
		time.Sleep(time.Minute) // an unfinished run does not expire
		handle(t, s, 4)
		require.Equal(t, 2, wait(t, s, "o1").State["a"])
		repeat()
		time.Sleep(15 * time.Second)
		_, err = s.Wait(t.Context(), "o1")
		require.ErrorIs(t, err, saga.ErrNotFound)
		require.Equal(t, 1, runs)
		require.Equal(t, 8, execute(t, s, "o1", map[string]int{"a": 7}).State["a"])
	})
}

func TestRetryOfAnUnansweredStartGivesItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		leader := c.Index(c.WaitLeader(t.Context()))
		s := serve(t, c.Node(leader), new(script).steps("a")...)
		execute(t, s, "old", "")
		c.Isolate(leader)
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		var all sync.WaitGroup
		var fresh, same, other error
		all.Go(func() { fresh = s.Start(ctx, "new", "") })
		all.Go(func() { same = s.Start(ctx, "old", "") })
		all.Go(func() { other = s.Start(ctx, "old", "other") })
		all.Wait()
		c.Heal()
		retry := func(err error) error {
			unknown, ok := errors.AsType[*consensus.UnknownError](err)
			require.True(t, ok, "%v", err)
			return unknown.Retry(t.Context())
		}
		require.NoError(t, retry(fresh))
		require.NoError(t, retry(same))
		require.ErrorIs(t, retry(other), consensus.ErrKeyTaken)
		require.Equal(t, "a", wait(t, s, "new").State)
	})
}

func TestEveryWaiterGetsItsOwnRunWithoutDelay(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		steps := new(script).steps("ab")
		serve(t, c.Node(0), steps...)
		s := open(t, c.Node(1), steps...)
		began := time.Now()
		var all sync.WaitGroup
		for i := range 120 {
			all.Go(func() {
				time.Sleep(time.Duration(i) * 70 * time.Microsecond)
				id := fmt.Sprint(i / 2)
				assert.NoError(t, s.Start(t.Context(), id, id))
				run, err := s.Wait(t.Context(), id)
				assert.NoError(t, err)
				assert.Equal(t, id+"ab", run.State)
			})
		}
		all.Wait()
		require.Less(t, time.Since(began), 20*time.Second, "a waiter missed the end of its run")
	})
}

func TestWaitEndsWithItsContextOrItsNode(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		s := open(t, n, new(script).steps("a")...)
		require.NoError(t, s.Start(t.Context(), "o1", ""))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := s.Wait(ctx, "o1")
		require.ErrorIs(t, err, context.DeadlineExceeded)

		time.AfterFunc(time.Second, func() { assert.NoError(t, n.Close()) })
		_, err = s.Wait(t.Context(), "o1")
		require.ErrorIs(t, err, consensus.ErrClosed)
	})
}

func TestAnOrderlyStopRepeatsNoStep(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, how := range []string{"Handle ends", "node leaves"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 3)
				var first, second script
				hold, entered, release := gate()
				first.on("a", hold)
				s := open(t, c.Node(0), first.steps("abc")...)
				stop := handle(t, s, 1)
				require.NoError(t, s.Start(t.Context(), "o1", ""))
				<-entered
				successor := serve(t, c.Node(1), second.steps("abc")...)
				time.AfterFunc(time.Second, func() { close(release) })
				if how == "node leaves" {
					require.NoError(t, c.Node(0).Leave(t.Context()))
				} else {
					stop()
				}
				require.Equal(t, []string{"a"}, first.calls(), "a worker that stops begins no further step")
				require.Equal(t, "abc", wait(t, successor, "o1").State)
				require.Equal(t, []string{"a", "b", "c"}, append(first.calls(), second.calls()...))
			})
		})
	}
}

func TestAnInterruptedAttemptDoesNotCount(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		var sc script
		hold, entered, release := gate()
		sc.on("a", hold)
		steps := sc.steps("a")
		steps[0].Attempts = 1
		s := open(t, n, steps...)
		stop := handle(t, s, 1)
		require.NoError(t, s.Start(t.Context(), "o1", ""))
		<-entered
		stop()
		close(release)
		handle(t, s, 1)
		require.Equal(t, saga.Done, wait(t, s, "o1").Status)
		require.Equal(t, []string{"a", "a"}, sc.calls())
	})
}

func TestAFullStoreDelaysACommitAndRepeatsNoStep(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		var sc script
		s := open(t, n, sc.steps("ab")...)
		fullUntil := time.Now()
		saga.InterceptWrites(s, func(ctx context.Context, write func(context.Context) error) error {
			if time.Now().Before(fullUntil) {
				return consensus.ErrOverloaded
			}
			return write(ctx)
		})
		require.NoError(t, s.Start(t.Context(), "o1", ""))
		fullUntil = time.Now().Add(20 * time.Second)
		handle(t, s, 1)
		require.Equal(t, saga.Done, wait(t, s, "o1").Status)
		require.Equal(t, []string{"a", "b"}, sc.calls())
	})
}
