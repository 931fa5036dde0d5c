package tasktable

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// Each start looked at all hungry workers for each demand that none of them met: with tasks for 500
// nodes that were down, and 500 others, a task cost every replica 15 ms.
func TestDemandsThatNobodyMeetsCostLittle(t *testing.T) {
	r := newRig(t)
	for i := range 500 {
		r.do(r.open(), command.OpWant, &command.Want{Queue: "q", N: 10, Labels: []string{fmt.Sprint("node ", i)}})
	}
	specs := make([]command.TaskSpec, 500)
	for i := range specs {
		specs[i].Needs = []string{fmt.Sprint("node ", 1000+i)}
	}
	s := r.open()
	r.do(s, command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs})
	for range 200 {
		r.do(s, command.OpSubmit, &command.Submit{Queue: "q", Tasks: make([]command.TaskSpec, 1)})
	}
	require.NoError(t, r.Check(command.TaskID(r.shared.IDs), 0))
	q := r.queues["q"]
	require.EqualValues(t, 200, q.count[command.StateRunning])
	for _, l := range q.choosy {
		require.True(t, l.vain, "%v is not looked at again", l.needs)
	}
	// Now there is a worker for one of them, of which nobody was told: who looked would find it.
	l := q.choosy[0]
	l.needs = []string{"node 1"}
	x, _ := q.match(new(bool))
	require.Zero(t, x)
	l.vain = false
	x, _ = q.match(new(bool))
	require.NotNil(t, x)
}
