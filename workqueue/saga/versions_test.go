package saga_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestARunKeepsTheStepsItStartedWith(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		sc := script{hooks: map[string]hook{"c": returns(saga.Fail(errDown))}}
		old := open(t, n, sc.steps("abc")...)
		serve(t, n, sc.steps("Fcbxa")...)
		require.Equal(t, "ab-c-b-a", execute(t, old, "o1", "").State)
	})
}

func TestAWorkerThatLacksAStepLeavesTheRunToOthers(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, newer := range []int{0, 2} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3)
			var old, current script
			for i := range 3 {
				if i != newer {
					serve(t, c.Node(i), old.steps("ab")...)
				}
			}
			s := open(t, c.Node(newer), current.steps("axb")...)
			require.NoError(t, s.Start(t.Context(), "o1", ""))
			time.Sleep(3 * time.Second)
			require.Equal(t, []saga.Run[string]{{ID: "o1", Step: "a", Status: saga.Running, Err: `waiting for a worker that has step "x"`}}, unfinished(t, s))
			handle(t, s, 1)
			require.Equal(t, saga.Run[string]{ID: "o1", Status: saga.Done, State: "axb"}, wait(t, s, "o1"))
			require.Empty(t, old.calls())
		})
	}
}

func TestARunWhoseLaterStepWasRemovedCanBeAborted(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		var sc script
		require.NoError(t, open(t, n, sc.steps("axb")...).Start(t.Context(), "o1", ""))
		s := serve(t, n, sc.steps("ab")...)
		time.Sleep(35 * time.Second) // and a sweep
		require.Equal(t, saga.Running, unfinished(t, s)[0].Status)
		require.NoError(t, s.Abort(t.Context(), "o1", ""))
		require.Equal(t, saga.Run[string]{ID: "o1", Step: "a", Err: "aborted", Status: saga.Undone, State: "-a"}, wait(t, s, "o1"))
	})
}

func TestAWorkerThatCannotDecodeTheStateLeavesTheRunToOthers(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		s := open(t, n, new(script).steps("a")...)
		require.NoError(t, s.Start(t.Context(), "o1", "text"))
		other := open(t, n, saga.Step[int]{Name: "a", Undo: nothing[int], Do: func(context.Context, saga.Call, *int) error {
			t.Error("the step ran without its state")
			return nil
		}})
		require.NoError(t, other.Start(t.Context(), "o2", 1))
		var listed []string
		for run, err := range other.List(t.Context()) {
			listed = append(listed, fmt.Sprint(run.ID, " ", err != nil))
		}
		require.Equal(t, []string{"o1 true", "o2 false"}, listed)
		require.NoError(t, other.Abort(t.Context(), "o2", ""))

		stop := handle(t, other, 1)
		time.Sleep(5 * time.Second)
		stop()
		require.True(t, strings.HasPrefix(unfinished(t, s)[0].Err, "waiting for a worker that can decode the state as int"))
		handle(t, s, 1)
		require.Equal(t, "texta", wait(t, s, "o1").State)
	})
}
