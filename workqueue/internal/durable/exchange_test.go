package durable

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// raisedHand has just raised its request to n.
func raisedHand(t *testing.T, n int) *hand {
	t.Helper()
	e := testEngine(t)
	d := &Queue{Executor: executor.New(e.Env, "jobs", executor.Options{}), engine: e}
	h := newHand(d, quietSession{ctx: t.Context()}, 1)
	h.hunger, h.wish, h.exchanges.raised = n, n, true
	return h
}

func TestAnAssignmentFromBeforeARaiseOnlyCountsItsTasks(t *testing.T) {
	h := raisedHand(t, 5)
	h.hearOfTasks(&command.Assignment{Tasks: make([]command.Assigned, 2), Want: 0, Total: 2})
	require.Equal(t, 3, h.hunger)
}

// A node that went on counting would wait for the task whose assignment was lost.
func TestALostAssignmentEndsTheCountingAfterARaise(t *testing.T) {
	h := raisedHand(t, 2)
	h.hearOfTasks(&command.Assignment{Tasks: make([]command.Assigned, 1), Total: 2})
	h.compare(command.Assignment{Want: 1, Total: 1}, nil)
	require.Equal(t, -1, h.hunger)

	h.hearOfTasks(&command.Assignment{Tasks: make([]command.Assigned, 1), Total: 3})
	require.Equal(t, -1, h.hunger, "only a plain request makes it known again")
}
