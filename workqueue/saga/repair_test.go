package saga_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestACallThatCannotTurnBackIsRetriedBeyondItsAttempts(t *testing.T) {
	for _, c := range []struct {
		final    bool
		retryFor time.Duration
		want     saga.Status
	}{{false, 0, saga.Undone}, {true, 0, saga.Done}, {false, 7 * time.Second, saga.Stuck}, {true, 7 * time.Second, saga.Stuck}} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			call := func(_ context.Context, c saga.Call, _ *string) error {
				if c.Attempt < 15 {
					return workqueue.RetryAfter(0, errDown)
				}
				return nil
			}
			s, err := saga.Open(n, "orders", saga.Config{RetryFor: c.retryFor}, saga.Step[string]{Name: "a", Do: call, Undo: call, Final: c.final})
			require.NoError(t, err)
			handle(t, s, 1)
			began := time.Now()
			require.Equal(t, c.want, execute(t, s, "o1", "").Status, c)
			require.Greater(t, time.Since(began), 6*time.Second)
		})
	}
}

func TestByDefaultAnUndoOutlastsAShortOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		back := time.Now().Add(time.Minute)
		call := func(context.Context, saga.Call, *string) error {
			if time.Now().Before(back) {
				return errDown
			}
			return nil
		}
		s := serve(t, n, saga.Step[string]{Name: "a", Do: call, Undo: call})
		require.Equal(t, saga.Undone, execute(t, s, "o1", "").Status)
	})
}

func TestAStepCanSnoozeSetItsPauseAndGiveUpLikeAHandler(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		results := []error{workqueue.Snooze(70 * time.Second), fmt.Errorf("pending: %w", workqueue.Snooze(2*time.Second)), workqueue.RetryAfter(8*time.Second, errDown), workqueue.Dead(errDown)}
		var calls []string
		began := time.Now()
		s := serve(t, n, saga.Step[string]{Name: "a", Do: func(_ context.Context, c saga.Call, _ *string) error {
			calls = append(calls, fmt.Sprint(c.Attempt, " at ", time.Since(began).Truncate(2*time.Second)))
			return results[len(calls)-1]
		}})
		require.Equal(t, saga.Undone, execute(t, s, "o1", "").Status)
		require.Equal(t, []string{"1 at 0s", "1 at 1m10s", "1 at 1m12s", "2 at 1m20s"}, calls)
	})
}

func TestRedriveAllTakesEachStuckRunOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		sc := script{hooks: map[string]hook{"b": returns(saga.Fail(errDown))}}
		s := serve(t, n, sc.steps("Fb")...)
		const runs = 70
		for i := range runs {
			require.NoError(t, s.Start(t.Context(), fmt.Sprint(i), ""))
		}
		time.Sleep(2 * time.Second)
		for _, left := range []int{runs, 0} {
			count, err := saga.Inspect(n).RedriveAll(t.Context(), "orders")
			require.NoError(t, err)
			require.Equal(t, runs, count)
			time.Sleep(2 * time.Second)
			require.Len(t, unfinished(t, s), left)
			sc.on("b", nil)
		}
		_, err := saga.Inspect(n).RedriveAll(t.Context(), "other")
		require.ErrorIs(t, err, saga.ErrNotFound)
	})
}

func TestAnOperatorSkipsCallsAndForcesAnUndo(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		fail := returns(saga.Fail(errDown))
		sc := script{hooks: map[string]hook{"F": returns(workqueue.RetryAfter(time.Minute, errDown)), "b": fail, "-a": fail}}
		steps := sc.steps("aFb")
		steps[0].Delay = time.Hour
		s, err := saga.Open(n, "orders", saga.Config{Retain: 5 * time.Second}, steps...)
		require.NoError(t, err)
		ctx, in := t.Context(), saga.Inspect(n)
		require.NoError(t, s.Start(ctx, "o1", ""))
		require.ErrorIs(t, in.Skip(ctx, "orders", "o1", "a"), saga.ErrNotWaiting)
		handle(t, s, 1)
		for _, step := range []string{"a", "F"} {
			time.Sleep(time.Second)
			require.ErrorIs(t, in.SkipUndo(ctx, "orders", "o1", step), saga.ErrNotWaiting)
			require.NoError(t, in.Skip(ctx, "orders", "o1", step))
			require.ErrorIs(t, in.Skip(ctx, "orders", "o1", step), saga.ErrNotWaiting)
		}
		require.Equal(t, "b", wait(t, s, "o1").Step)
		require.NoError(t, in.ForceUndo(ctx, "orders", "o1", "lost"))
		require.Equal(t, "a", wait(t, s, "o1").Step)
		require.ErrorIs(t, in.Skip(ctx, "orders", "o1", "a"), saga.ErrNotWaiting)
		require.NoError(t, in.SkipUndo(ctx, "orders", "o1", "a"))
		require.Equal(t, saga.Run[string]{ID: "o1", Step: "b", Err: "aborted by force: lost", Status: saga.Undone, State: "-b-F"}, wait(t, s, "o1"))
		require.Equal(t, []string{"a", "F"}, inspect(t, n, "o1").Skipped)
		time.Sleep(7 * time.Second)
		for e, err := range n.KV(saga.Prefix).Scan(ctx, "") {
			require.NoError(t, err)
			require.Contains(t, e.Key, "/workers/", "a key of the run is left")
		}
	})
}
