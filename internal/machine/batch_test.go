package machine

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func submitBatch(tasks ...command.TaskSpec) *command.Batch {
	return command.NewBatch(len(tasks), 0, func(i int) command.Message { return &command.Submit{Queue: "q", Tasks: tasks[i : i+1]} })
}

func TestABatchNeedsVersion3AndHasALimit(t *testing.T) {
	sinceThird(t, command.Unknown, command.OK, func(r *timedRig) command.Code {
		return r.do(command.OpSubmitBatch, submitBatch(make([]command.TaskSpec, command.MaxParts)...)).Code
	})
	r := newTimedRig(t, version.Third)
	require.Equal(t, command.Invalid, r.do(command.OpSubmitBatch, submitBatch(make([]command.TaskSpec, command.MaxParts+1)...)).Code)
	require.Empty(t, listTasks(t, r.m))
}

func TestEachPartOfABatchIsAdmittedByItselfAndOnce(t *testing.T) {
	r := newTimedRig(t, version.Third)
	r.do(command.OpBounds, &command.Bounds{Memory: 1 << 20})
	large := command.TaskSpec{Payload: make([]byte, 400<<10), Carry: "c"}
	batch := submitBatch(large, large, command.TaskSpec{Priority: command.NumPriorities}, command.TaskSpec{Carry: "c", Delay: second})
	res := r.doAfter(time.Second, command.OpSubmitBatch, batch)
	var answer command.BatchAnswer
	require.NoError(t, command.Decode(res.Body, &answer))
	for i, want := range []command.Code{command.OK, command.Full, command.Invalid, command.OK} {
		require.Equal(t, want, answer.Results[i].Code, "part %d", i)
	}
	require.Equal(t, command.BoundMemory, answer.Results[1].Bound)

	slices.Reverse(batch.Parts)
	r.seq--
	require.Equal(t, res, r.do(command.OpSubmitBatch, batch), "a copy gets the stored answer")
	tasks := listTasks(t, r.m)
	require.Len(t, tasks, 2)
	require.Equal(t, "ready", r.state(tasks[1].ID), "its delay passed while the batch waited")
}
