package machine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRF25_ACommandOfANewerVersionStopsTheMachineAndIsNeverSkipped(t *testing.T) {
	m := New()
	do := func(ops ...Op) error {
		var cmds [][]byte
		for _, op := range ops {
			cmds = append(cmds, Encode(&Cmd{Op: op}))
		}
		_, err := m.Apply(m.Applied()+1, 1, AppendEntry(nil, Stamp{Clock: m.Clock() + 1}, cmds))
		return err
	}
	require.NoError(t, do(OpTick))
	before := m.Digest()
	require.ErrorContains(t, do(OpTick, OpRestore+1), "entry 2 has command 52, which this version does not know")
	require.Equal(t, before, m.Digest(), "nothing of the entry is done")
	const newer = "cluster version 4 is newer than this build, which supports up to version 3"
	entry := AppendEntry(nil, Stamp{Clock: 9}, [][]byte{Encode(&Cmd{Op: OpTick})})
	entry[0] = 4
	_, err := m.Apply(2, 1, entry)
	require.ErrorContains(t, err, newer)
	snapshot := m.Encode()
	snapshot[0] = 4
	require.ErrorContains(t, m.Restore(snapshot), newer)
	require.Equal(t, before, m.Digest())
	require.NoError(t, do(OpTick), "what it knows it goes on doing")
	cmd := Encode(&Cmd{Session: 1 << 50, Seq: 7, Floor: 3, Done: []uint64{5, 6}, Op: 77, Body: []byte("b")})
	op, ok := opOf(cmd)
	require.True(t, ok)
	require.Equal(t, Op(77), op)
	require.Zero(t, testing.AllocsPerRun(10, func() { opOf(cmd) }))
	for op := range Op(255) {
		if op.Known() { // an op that is listed as known has a place that carries it out
			c := New()
			c.migrate(uint8(op.Since()), 0, 0)
			out, err := c.Apply(1, 1, AppendEntry(nil, Stamp{Clock: 1}, [][]byte{Encode(&Cmd{Op: OpOpenSession, Body: Encode(&OpenSession{TTL: 9, Node: "n"})})}))
			require.NoError(t, err)
			s := SessionID(out.Answers[0].Result.N)
			out, err = c.Apply(2, 1, AppendEntry(nil, Stamp{Clock: 2}, [][]byte{Encode(&Cmd{Op: op, Session: s, Seq: 1})}))
			require.NoError(t, err)
			require.NotEqual(t, Unknown, out.Answers[0].Result.Code, "op %d", op)
		}
	}
}
