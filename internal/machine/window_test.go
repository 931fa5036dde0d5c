package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestARefusedCommandAtTheFloorLeavesAStateThatASnapshotRestores(t *testing.T) {
	m := New()
	m.sessions.limit.Outstanding = 2
	do := func(c command.Cmd) command.Result {
		out, err := m.Apply(m.Applied()+1, 1, command.AppendEntry(nil, command.Stamp{Clock: m.Clock() + 1}, [][]byte{command.Encode(&c)}))
		require.NoError(t, err)
		require.NoError(t, m.Check())
		return out.Answers[0].Result
	}
	s := command.SessionID(do(command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&command.OpenSession{TTL: 1 << 40, Node: "n"})}).N)
	add := command.Encode(&command.Add{Name: "c", Delta: 1})
	require.Equal(t, command.OK, do(command.Cmd{Session: s, Seq: 5, Op: command.OpAdd, Body: add}).Code)
	require.Equal(t, command.OK, do(command.Cmd{Session: s, Seq: 6, Op: command.OpAdd, Body: add}).Code)
	require.Equal(t, command.WindowFull, do(command.Cmd{Session: s, Seq: 3, Floor: 3, Op: command.OpAdd, Body: add}).Code)
	require.Equal(t, command.Stale, do(command.Cmd{Session: s, Seq: 3, Floor: 3, Op: command.OpAdd, Body: add}).Code, "its sender was told that nothing happened")
	require.NoError(t, New().Restore(m.Encode()))
}

func TestOneCommandAcknowledgesSoManyOthersOnly(t *testing.T) {
	w := window{floor: 1}
	var done []uint64
	for seq := uint64(100_000); seq > 1; seq -= 2 {
		done = append(done, seq)
	}
	w.acknowledge(1, done, 1<<20)
	require.Len(t, w.done, 4096)
	require.NoError(t, w.check())
}
