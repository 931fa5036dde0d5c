package saga_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func inspect(t *testing.T, n *node.Node, id string) saga.RunInfo {
	t.Helper()
	info, err := saga.Inspect(n).Run(t.Context(), "orders", id)
	require.NoError(t, err)
	return info
}

// approval is a step that appends its signal to the state.
func approval(mode saga.SignalMode, limit time.Duration) saga.Step[string] {
	return saga.Step[string]{Name: "approve", Signal: mode, Delay: limit, Do: func(_ context.Context, c saga.Call, state *string) error {
		if c.Signaled {
			*state += "(" + c.Signal + ")"
		}
		return nil
	}}
}

func TestRunsWaitForATimeWithoutAWorker(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		s := open(t, n, saga.Step[time.Time]{Name: "until", Until: func(at time.Time) time.Time { return at }}, saga.Step[time.Time]{Name: "delay", Delay: 5 * time.Second})
		stop, began := handle(t, s, 1), time.Now()
		require.NoError(t, s.Start(t.Context(), "late", began.Add(10*time.Second)))
		require.Equal(t, saga.Done, execute(t, s, "now", time.Time{}).Status)
		require.InDelta(t, 5, time.Since(began).Seconds(), 1)
		require.WithinDuration(t, began.Add(10*time.Second), inspect(t, n, "late").WaitsUntil, 0)
		stop()
		handle(t, s, 1)
		require.Equal(t, saga.Done, wait(t, s, "late").Status)
		require.InDelta(t, 15, time.Since(began).Seconds(), 1)
	})
}

func TestASignalEndsTheWaitWheneverItArrives(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		sc := script{hooks: map[string]hook{"a": func(context.Context, saga.Call, *string) error { time.Sleep(time.Second); return nil }}}
		ctx, s := t.Context(), serve(t, n, append(sc.steps("a"), approval(saga.SignalRequired, 0))...)
		delays := []time.Duration{0, 500 * time.Millisecond, time.Second, time.Second + time.Millisecond, 3 * time.Second}
		for _, delay := range delays {
			id := delay.String()
			require.NoError(t, s.Start(ctx, id, ""))
			time.Sleep(delay)
			require.NoError(t, s.Signal(ctx, id, "approve", "yes\xff"))
			require.Equal(t, "a(yes\xff)", wait(t, s, id).State)
			require.NoError(t, s.Signal(ctx, id, "approve", "yes\xff"))
			require.ErrorIs(t, s.Signal(ctx, id, "approve", "no"), consensus.ErrKeyTaken)
		}
		require.Len(t, sc.calls(), len(delays), "a signal has made a call repeat")
		requireInvalid(t, s.Signal(ctx, "3s", "a", ""), "takes no signal")
		requireInvalid(t, s.Signal(ctx, "3s", "accept", ""), `steps ["a" "approve"]`)
		requireInvalid(t, s.Signal(ctx, "3s", "approve", strings.Repeat("x", saga.MaxSignal+1)), "4097 bytes")
		require.ErrorIs(t, s.Signal(ctx, "other", "approve", ""), saga.ErrNotFound)
	})
}

func TestWithoutASignalInTimeTheModeDecides(t *testing.T) {
	for mode, want := range map[saga.SignalMode]string{saga.SignalRequired: "a-a", saga.SignalOptional: "a"} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			s := serve(t, n, append(new(script).steps("a"), approval(mode, 3*time.Second))...)
			require.Equal(t, want, execute(t, s, "o1", "").State)
			require.ErrorIs(t, s.Signal(t.Context(), "o1", "approve", ""), saga.ErrNotWaiting)
		})
	}
}

func TestARunThatMissedItsSignalAfterTheFinalStepTakesItWhileStuck(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		s := serve(t, n, append(new(script).steps("F"), approval(saga.SignalRequired, time.Second))...)
		require.Equal(t, saga.Run[string]{ID: "o1", Step: "approve", Status: saga.Stuck, Err: "no signal arrived in time", State: "F"}, execute(t, s, "o1", ""))
		require.NoError(t, s.Signal(t.Context(), "o1", "approve", "late"))
		require.NoError(t, s.Redrive(t.Context(), "o1"))
		require.Equal(t, "F(late)", wait(t, s, "o1").State)
	})
}

func TestAWorkerWhoseStepDoesNotWaitLeavesTheRunToOthers(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		serve(t, n, approval(saga.NoSignal, 0))
		require.NoError(t, open(t, n, approval(saga.SignalRequired, 0)).Start(t.Context(), "o1", ""))
		time.Sleep(time.Second)
		require.Contains(t, inspect(t, n, "o1").Err, `the wait of step "approve"`)
	})
}

func TestADeadlineOrAnAbortTurnsAnyKindOfWaitBack(t *testing.T) {
	for name, step := range map[string]saga.Step[string]{
		"signal": {Signal: saga.SignalRequired},
		"delay":  {Delay: 30 * 24 * time.Hour},
		"snooze": {Do: returns(workqueue.Snooze(time.Hour))},
		"retry":  {Do: returns(workqueue.RetryAfter(30*time.Second, errDown))},
	} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			step.Name = name
			s, began := serve(t, n, append(new(script).steps("a"), step)...), time.Now()
			require.NoError(t, s.StartWith(t.Context(), "late", "", saga.Deadline(began.Add(2*time.Second))))
			require.NoError(t, s.Start(t.Context(), "aborted", ""))
			require.Contains(t, wait(t, s, "late").Err, saga.ErrDeadline.Error(), name)
			require.NoError(t, s.Abort(t.Context(), "aborted", ""))
			require.Equal(t, "a-a", wait(t, s, "aborted").State, name)
			require.InDelta(t, 2, time.Since(began).Seconds(), 0.9, name)
			time.Sleep(time.Second)
			info, err := saga.Inspect(n).Saga(t.Context(), "orders")
			require.NoError(t, err)
			require.Zero(t, info.Active, name)
		})
	}
}

func TestADeadlineAppliesOnlyBeforeTheFinalStep(t *testing.T) {
	slow := func(ctx context.Context, _ saga.Call, _ *string) error { time.Sleep(2 * time.Second); return ctx.Err() }
	deaf := func(context.Context, saga.Call, *string) error { time.Sleep(2 * time.Second); return nil }
	for want, hooks := range map[string]map[string]hook{"-a": {"a": slow, "-a": slow}, "a-a": {"a": deaf}, "aFb": {"F": slow}} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			s, err := saga.Open(n, "orders", saga.Config{Timeout: time.Second}, (&script{hooks: hooks}).steps("aFb")...)
			require.NoError(t, err)
			handle(t, s, 1)
			require.Equal(t, want, execute(t, s, "o1", "").State)
		})
	}
}

func TestWaitsThatCannotWorkAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		broken := func(string) time.Time { panic("no date") }
		for want, step := range map[string]saga.Step[string]{
			"is Final and waits":   {Final: true, Delay: time.Second},
			"both Delay and Until": {Delay: time.Second, Until: broken},
			"give it a unit":       {Delay: 30},
			"unknown Signal mode":  {Signal: 7},
			"can never apply":      {Final: true, Do: nothing[string]},
		} {
			step.Name = "a"
			_, err := saga.Open(n, "orders", saga.Config{Timeout: time.Hour}, step)
			requireInvalid(t, err, want)
		}
		require.Equal(t, "Until panicked: no date", execute(t, serve(t, n, saga.Step[string]{Name: "a", Until: broken}), "o1", "").Err)
	})
}
