package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// Each start looked at all hungry workers for each demand that none of them met: with tasks for 500
// nodes that were down, and 500 others, a task cost every replica 15 ms.
func TestDemandsThatNobodyMeetsCostLittle(t *testing.T) {
	d := newDesk(t)
	for i, id := range d.open(501)[1:] { // the first is the desk itself
		d.add(command.Cmd{Session: id, Seq: 1, Floor: 1, Op: command.OpWant}, &command.Want{Queue: "q", N: 10, Labels: []string{fmt.Sprint("node ", i)}})
	}
	d.apply(d.entry())
	specs := make([]command.TaskSpec, 500)
	for i := range specs {
		specs[i].Needs = []string{fmt.Sprint("node ", 1000+i)}
	}
	d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs})
	for range 200 {
		d.seq++
		d.add(command.Cmd{Session: d.s, Seq: d.seq, Floor: d.seq, Op: command.OpSubmit}, &command.Submit{Queue: "q", Tasks: make([]command.TaskSpec, 1)})
	}
	d.apply(d.entry())
	q := d.m.tasks.queues["q"]
	require.EqualValues(t, 200, q.count[command.StateRunning])
	for _, l := range q.choosy {
		require.True(t, l.vain, "%v is not looked at again", l.needs)
	}
	// Now there is a worker for one of them, of which nobody was told: who looked would find it.
	l := q.choosy[0]
	l.needs = []string{"node 1"}
	x, _ := q.match(new(bool))
	require.Nil(t, x)
	l.vain = false
	x, _ = q.match(new(bool))
	require.NotNil(t, x)
}
