package machine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARefusedCommandAtTheFloorLeavesAStateThatASnapshotRestores(t *testing.T) {
	m := New()
	m.sessions.limit.Outstanding = 2
	do := func(c Cmd) Result {
		out, err := m.Apply(m.Applied()+1, 1, AppendEntry(nil, Stamp{Clock: m.Clock() + 1}, [][]byte{Encode(&c)}))
		require.NoError(t, err)
		require.NoError(t, m.Check())
		return out.Answers[0].Result
	}
	s := SessionID(do(Cmd{Op: OpOpenSession, Body: Encode(&OpenSession{TTL: 1 << 40, Node: "n"})}).N)
	add := Encode(&Add{Name: "c", Delta: 1})
	require.Equal(t, OK, do(Cmd{Session: s, Seq: 5, Op: OpAdd, Body: add}).Code)
	require.Equal(t, OK, do(Cmd{Session: s, Seq: 6, Op: OpAdd, Body: add}).Code)
	require.Equal(t, WindowFull, do(Cmd{Session: s, Seq: 3, Floor: 3, Op: OpAdd, Body: add}).Code)
	require.Equal(t, Stale, do(Cmd{Session: s, Seq: 3, Floor: 3, Op: OpAdd, Body: add}).Code, "its sender was told that nothing happened")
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
