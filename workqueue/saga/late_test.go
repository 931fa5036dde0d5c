package saga_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// unattended starts a run, and leaves it without a worker for ten seconds once it has reached its first wait.
func unattended(t *testing.T, s *saga.Saga[string]) {
	t.Helper()
	require.NoError(t, s.Start(t.Context(), "o1", ""))
	stop := handle(t, s, 1)
	time.Sleep(time.Second)
	stop()
	time.Sleep(10 * time.Second)
}

func TestALateSignalIsRefusedAlsoWhileNoWorkerRuns(t *testing.T) {
	for mode, want := range map[saga.SignalMode]saga.Status{saga.SignalRequired: saga.Undone, saga.SignalOptional: saga.Done} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			s := open(t, n, approval(mode, 3*time.Second))
			unattended(t, s)
			require.ErrorIs(t, s.Signal(t.Context(), "o1", "approve", "yes"), saga.ErrNotWaiting)
			require.ErrorIs(t, saga.Inspect(n).Signal(t.Context(), "orders", "o1", "approve", "yes"), saga.ErrNotWaiting)
			handle(t, s, 1)
			run := wait(t, s, "o1")
			require.Equal(t, want, run.Status)
			require.Empty(t, run.State)
		})
	}
}

func TestASignalCountsByItsArrivalIfTheRunReachesAnUntilLater(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		ctx, step, end := t.Context(), approval(saga.SignalRequired, 0), time.Now().Add(5*time.Second)
		step.Until = func(string) time.Time { return end }
		s := open(t, n, step)
		for _, id := range []string{"in time", "late"} {
			require.NoError(t, s.Start(ctx, id, ""))
		}
		require.NoError(t, s.Signal(ctx, "in time", "approve", "yes"))
		time.Sleep(10 * time.Second)
		require.ErrorIs(t, s.Signal(ctx, "late", "approve", "yes"), saga.ErrNotWaiting)
		require.NoError(t, saga.Inspect(n).Signal(ctx, "orders", "late", "approve", "yes"), "it cannot compute the time")
		handle(t, s, 1)
		require.Equal(t, "(yes)", wait(t, s, "in time").State)
		require.Equal(t, saga.Undone, wait(t, s, "late").Status)
	})
}

func TestARunThatIsStuckForLackOfASignalStillTakesIt(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		step, end := approval(saga.SignalRequired, 0), time.Now().Add(time.Second)
		step.Until = func(string) time.Time { return end }
		s := serve(t, n, append(new(script).steps("F"), step)...)
		require.Equal(t, saga.Stuck, execute(t, s, "o1", "").Status)
		require.NoError(t, s.Signal(t.Context(), "o1", "approve", "yes"))
		require.NoError(t, s.Redrive(t.Context(), "o1"))
		require.Equal(t, "F(yes)", wait(t, s, "o1").State)
	})
}

func TestNoControlCarriesARunPastATimeThatTurnsItBack(t *testing.T) {
	for name, c := range map[string]struct{ wait, timeout time.Duration }{"wait": {3 * time.Second, 0}, "deadline": {time.Hour, 3 * time.Second}} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			steps := append([]saga.Step[string]{approval(saga.SignalRequired, c.wait)}, new(script).steps("F")...)
			s, err := saga.Open(n, "orders", saga.Config{Timeout: c.timeout}, steps...)
			require.NoError(t, err)
			unattended(t, s)
			info := inspect(t, n, "o1")
			require.False(t, info.CanSkip || info.AwaitsSignal, name)
			require.ErrorIs(t, s.Signal(t.Context(), "o1", "approve", "yes"), saga.ErrNotWaiting, name)
			require.ErrorIs(t, saga.Inspect(n).Skip(t.Context(), "orders", "o1", "approve"), saga.ErrNotWaiting, name)
			handle(t, s, 1)
			require.Equal(t, saga.Undone, wait(t, s, "o1").Status, name)
		})
	}
}

func TestACallThatSucceedsAfterItWasSkippedKeepsItsState(t *testing.T) {
	for _, c := range []struct {
		call  string
		abort bool
		want  string
	}{{"b", false, "abc-c-b-a"}, {"b", true, "ab-c-b-a"}, {"-b", false, "abc-c-b-a"}} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			ctx, in := t.Context(), saga.Inspect(n)
			slow, entered, release := gate()
			sc := script{hooks: map[string]hook{"d": returns(saga.Fail(errDown))}}
			sc.on(c.call, func(ctx context.Context, call saga.Call, state *string) error {
				if call.Attempt == 1 {
					return errDown
				}
				return slow(ctx, call, state)
			})
			steps, skip := sc.steps("abcd"), in.Skip
			steps[3].Undo = nil
			if c.call == "-b" {
				skip = in.SkipUndo
			}
			s := serve(t, n, steps...)
			require.NoError(t, s.Start(ctx, "o1", ""))
			<-entered
			require.NoError(t, skip(ctx, "orders", "o1", "b"))
			if c.abort {
				require.NoError(t, s.Abort(ctx, "o1", ""))
			}
			close(release)
			require.Equal(t, c.want, wait(t, s, "o1").State, c)
		})
	}
}
