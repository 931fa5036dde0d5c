package saga_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestAWorkerThatLacksAnUndoLeavesTheRunToOthers(t *testing.T) {
	for _, how := range []string{"started with it", "aborted", "only the worker of the Do had it"} {
		t.Run(how, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *node.Node) {
				sc := script{hooks: map[string]hook{"b": returns(errDown)}}
				without := sc.steps("ab")
				without[0].Undo, without[0].Final = nil, how == "started with it"
				v1, v2 := open(t, n, sc.steps("ab")...), open(t, n, without...)
				want := "a-b-a"
				switch how {
				case "started with it":
					require.NoError(t, v1.Start(t.Context(), "o1", ""))
				case "aborted":
					require.NoError(t, v1.Start(t.Context(), "o1", ""))
					require.NoError(t, v1.Abort(t.Context(), "o1", ""))
					want = "-a"
				default:
					require.NoError(t, v2.Start(t.Context(), "o1", ""))
					stop := handle(t, v1, 1)
					time.Sleep(400 * time.Millisecond) // before the second attempt of b
					stop()
				}
				stop := handle(t, v2, 1)
				time.Sleep(5 * time.Second)
				stop()
				run, err := v1.Get(t.Context(), "o1")
				require.NoError(t, err)
				require.Contains(t, run.Err, `waiting for a worker that has the Undo of step "a"`)
				handle(t, v1, 1)
				run = wait(t, v1, "o1")
				require.Equal(t, saga.Undone, run.Status)
				require.Equal(t, want, run.State)
			})
		})
	}
}

func TestAnUndoThatARunCannotReachIsNotNeeded(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		var sc script
		steps := sc.steps("aFb")
		v1 := open(t, n, steps...)
		steps[2].Undo = nil
		serve(t, n, steps...)
		require.Equal(t, saga.Done, execute(t, v1, "o1", "").Status)
	})
}

func TestARepeatedStartIgnoresFieldsAtZero(t *testing.T) {
	type line1 struct{ Item string }
	type order1 struct {
		Lines []line1
		Gone  int
	}
	type line2 struct {
		Item string
		Gift bool
	}
	type order2 struct {
		Due   time.Time
		Lines []line2
	}
	inBubble(t, func(t *testing.T, n *node.Node) {
		v1 := open(t, n, saga.Step[order1]{Name: "a", Do: nothing[order1]})
		v2 := open(t, n, saga.Step[order2]{Name: "a", Do: nothing[order2]})
		require.NoError(t, v1.Start(t.Context(), "o1", order1{Lines: []line1{{"mug"}}}))
		require.NoError(t, v2.Start(t.Context(), "o1", order2{Lines: []line2{{"mug", false}}}))
		require.ErrorIs(t, v2.Start(t.Context(), "o1", order2{Lines: []line2{{"mug", true}}}), consensus.ErrKeyTaken)
	})
}

func TestOpenRefusesDurationsWithoutAUnit(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		step := saga.Step[int]{Name: "a", Do: nothing[int]}
		_, err := saga.Open(n, "s", saga.Config{Retain: 3600}, step)
		requireInvalid(t, err, "Retain is 3.6µs, and must be at least 1s")
		step.Timeout = 10
		_, err = saga.Open(n, "s", saga.Config{}, step)
		requireInvalid(t, err, `Timeout of step "a" is 10ns`)
	})
}

func TestAMistypedSagaNameIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		ctx, in := t.Context(), saga.Inspect(n)
		slow, _, _ := gate()
		sc := script{hooks: map[string]hook{"a": slow}}
		timedOut := func(s *saga.Saga[string]) error {
			require.NoError(t, s.Start(ctx, "o1", ""))
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_, err := s.Wait(ctx, "o1")
			require.ErrorIs(t, err, context.DeadlineExceeded)
			return err
		}
		typo, err := saga.Open(n, "ordres", saga.Config{}, sc.steps("a")...)
		require.NoError(t, err)
		require.ErrorContains(t, timedOut(typo), "no worker has taken the run")
		require.ErrorContains(t, timedOut(serve(t, n, sc.steps("a")...)), `the run is running at step "a": `)

		_, _, stuck := in.Stuck(ctx, "order", saga.Page{})
		_, _, listed := in.Unfinished(ctx, "order", saga.Page{})
		_, got := in.Run(ctx, "order", "o1")
		for _, err := range []error{stuck, listed, got, in.Abort(ctx, "order", "o1", ""), in.Redrive(ctx, "order", "o1")} {
			require.ErrorIs(t, err, saga.ErrNotFound)
			require.ErrorContains(t, err, "the saga is unknown")
		}
		_, _, err = in.Stuck(ctx, "orders", saga.Page{})
		require.NoError(t, err)
		require.EqualError(t, in.Redrive(ctx, "orders", "o2"), `redrive run "o2" of saga "orders": not found`)
	})
}
