package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/command"
)

func TestUnreadEventsAreDroppedButStillHashed(t *testing.T) {
	claim := func(unread func(command.Event) bool) ([]command.Event, uint64) {
		n := newCluster(t, 3).nodes[1]
		do := func(session uint64, op command.Op, body command.Message) command.Outcome {
			index := n.machine.Applied() + 1
			cmd := command.Encode(&command.Cmd{Session: command.SessionID(session), Seq: index, Op: op, Body: command.Encode(body)})
			entry := &raftpb.Entry{Index: &index, Term: new(uint64(1)), Data: command.AppendEntry(nil, command.Stamp{Clock: 1}, [][]byte{cmd})}
			outs, _, err := n.ApplyEntries(&raftpb.Message{Entries: []*raftpb.Entry{entry}}, unread)
			require.NoError(t, err)
			return outs[0]
		}
		session := do(0, command.OpOpenSession, &command.OpenSession{Node: "worker", TTL: 1e10}).Answers[0].Result.N
		do(session, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: []byte("payload")}}})
		out := do(session, command.OpWant, &command.Want{Queue: "q", N: 1})
		return out.Events, n.machine.Hash()
	}
	events, want := claim(func(command.Event) bool { return false })
	require.Len(t, events, 1)
	events, got := claim(func(e command.Event) bool { return e.Kind == command.EventAssigned })
	require.Empty(t, events)
	require.Equal(t, want, got)
}
