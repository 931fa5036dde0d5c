package replica

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestTheLeaderKeepsOneTickInFlightForABacklogAndTheNextLeaderGoesOn(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	leader.enqueue(command.OpVersion, command.Cmd{}, &command.SetVersion{To: 2})
	c.pass(20 * ms)
	owner, other := leader.open("a", 100*second), leader.open("b", 100*second)
	var txn command.Txn
	for i := range 100 {
		txn.Ops = append(txn.Ops, command.KeyOp{Kind: command.KeyPut, Key: fmt.Sprint(i), Session: owner})
	}
	leader.enqueue(command.OpBounds, command.Cmd{Session: owner, Seq: 1}, &command.Bounds{Slice: 2})
	leader.enqueue(command.OpTxn, command.Cmd{Session: owner, Seq: 2}, &txn)
	c.settle()

	applyQueued := func() (ticks int) {
		before := len(leader.outs)
		for _, m := range leader.apply() {
			c.bring(m)
		}
		for _, out := range leader.outs[before:] {
			if out.Answers[len(out.Answers)-1].Session == 0 {
				ticks++
			}
		}
		return ticks
	}
	leader.busy = true
	leader.enqueue(command.OpCloseSession, command.Cmd{Session: owner, Seq: 3}, &command.CloseSession{})
	c.settle()
	require.Zero(t, applyQueued())
	for round := range uint64(3) {
		for i := range uint64(3) { // so that a command is always waiting
			c.now++
			add(leader, other, 1+3*round+i)
			c.settle()
		}
		require.Equal(t, 1, applyQueued())
	}

	c.cut[1] = true
	require.Equal(t, command.Busy, c.nodes[2].m.Query(&command.Query{Kind: command.QueryScan}).Code)
	c.pass(2 * second)
	for _, id := range []uint64{2, 3} {
		require.Equal(t, command.OK, c.nodes[id].m.Query(&command.Query{Kind: command.QueryScan}).Code)
	}
}
