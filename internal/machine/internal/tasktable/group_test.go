package tasktable

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestOnlyAnOpenGroupWithoutWorkIsAbandoned(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	s := r.open()
	submit := func(g command.Grouping) *task {
		r.do(s, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Grouping: g}}})
		return r.unpacked(r.queues["q"].all.Last)
	}
	idle, busy := submit(command.Grouping{Opens: true}), submit(command.Grouping{Opens: true})
	submit(command.Grouping{Group: busy.id, GroupQueue: "q"})
	r.Due(r.step(abandonAfter))
	require.Equal(t, []command.TaskState{command.StateDead, command.StateWaiting}, []command.TaskState{idle.place, busy.place})
	require.EqualValues(t, 1, r.queues["q"].groups)

	r.do(s, command.OpSweep, &command.Sweep{Queue: "q", Filter: command.TaskFilter{States: 1 << command.StateDead}})
	require.Equal(t, command.StateWaiting, idle.place, "a redrive does not close it")
	r.do(s, command.OpCloseGroup, &command.CloseGroup{Queue: "q", ID: idle.id})
	require.Equal(t, command.StateReady, idle.place)
}
