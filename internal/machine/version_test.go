package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestRF25_ACommandOfANewerVersionStopsTheMachineAndIsNeverSkipped(t *testing.T) {
	m := New()
	do := func(ops ...command.Op) error {
		var cmds [][]byte
		for _, op := range ops {
			cmds = append(cmds, command.Encode(&command.Cmd{Op: op}))
		}
		_, err := m.Apply(m.Applied()+1, 1, command.AppendEntry(nil, command.Stamp{Clock: m.Clock() + 1}, cmds))
		return err
	}
	require.NoError(t, do(command.OpTick))
	before := m.Digest()
	require.ErrorContains(t, do(command.OpTick, command.OpRestore+2), "entry 2 has command 53, which this version does not know")
	require.Equal(t, before, m.Digest(), "nothing of the entry is done")
	newer := fmt.Sprintf("cluster version %d is newer than this build, which supports up to version %d", version.Newest+1, version.Newest)
	entry := command.AppendEntry(nil, command.Stamp{Clock: 9}, [][]byte{command.Encode(&command.Cmd{Op: command.OpTick})})
	entry[0] = version.Newest + 1
	_, err := m.Apply(2, 1, entry)
	require.ErrorContains(t, err, newer)
	snapshot := m.Encode()
	snapshot[0] = version.Newest + 1
	require.ErrorContains(t, m.Restore(snapshot), newer)
	require.Equal(t, before, m.Digest())
	require.NoError(t, do(command.OpTick), "what it knows it goes on doing")
	cmd := command.Encode(&command.Cmd{Session: 1 << 50, Seq: 7, Floor: 3, Done: []uint64{5, 6}, Op: 77, Body: []byte("b")})
	op, ok := command.OpOf(cmd)
	require.True(t, ok)
	require.Equal(t, command.Op(77), op)
	require.Zero(t, testing.AllocsPerRun(10, func() { command.OpOf(cmd) }))
	for op := range command.Op(255) {
		if op.Known() { // an op that is listed as known has a place that carries it out
			c := New()
			c.migrate(uint8(op.Since()), 0, 0)
			out, err := c.Apply(1, 1, command.AppendEntry(nil, command.Stamp{Clock: 1}, [][]byte{command.Encode(&command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&command.OpenSession{TTL: 9, Node: "n"})})}))
			require.NoError(t, err)
			s := command.SessionID(out.Answers[0].Result.N)
			out, err = c.Apply(2, 1, command.AppendEntry(nil, command.Stamp{Clock: 2}, [][]byte{command.Encode(&command.Cmd{Op: op, Session: s, Seq: 1})}))
			require.NoError(t, err)
			require.NotEqual(t, command.Unknown, out.Answers[0].Result.Code, "op %d", op)
		}
	}
}
