package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestTurnsBeginWithVersion4AndAreNotPartOfTheState(t *testing.T) {
	b := newRig(t, 1)
	do := func(seq uint64, op command.Op, body command.Message) command.Code {
		r, _ := b.do(command.Cmd{Session: b.ids[0], Seq: seq, Op: op}, body)
		return r.Code
	}
	mark := func(m *Machine) uint64 { return m.Query(&command.Query{Kind: command.QueryKey, Name: "k"}).N }
	claim := &command.Turn{ID: 1, Keys: []string{"k"}, Length: command.MaxTurn}

	b.setVersion(version.Third)
	require.Equal(t, command.Unknown, do(1, command.OpTurn, claim))
	require.Zero(t, mark(b.m))

	b.setVersion(version.Fourth)
	for i, bad := range []command.Turn{{Keys: []string{""}}, {Keys: []string{"k", "k"}}, {Keys: []string{"k"}, Length: command.MaxTurn + 1}} {
		require.Equal(t, command.Invalid, do(uint64(2+i), command.OpTurn, &bad))
	}
	require.Equal(t, command.OK, do(5, command.OpTurn, claim))
	require.EqualValues(t, command.KeyClaimed, mark(b.m))

	restored := New()
	require.NoError(t, restored.Restore(b.m.Encode()))
	require.EqualValues(t, command.KeyUnclaimed, mark(restored))
	b.add(command.Cmd{Session: b.ids[0], Seq: 6, Op: command.OpTxn}, &command.Txn{Checks: []command.Check{{Key: "k"}}})
	entry := b.entry()
	b.apply(entry)
	_, err := restored.Apply(b.m.applied, b.m.term, entry)
	require.NoError(t, err)
	require.Equal(t, b.m.Encode(), restored.Encode())
	require.EqualValues(t, command.KeyUnclaimed, mark(b.m))
}

// withoutTurns answers a query without what it says about turns, which a snapshot does not keep.
func withoutTurns(m *Machine, q *command.Query) command.Result {
	a := m.Query(q)
	switch {
	case q.Kind == command.QueryTurn:
		return command.Result{}
	case q.Kind == command.QueryKey && a.N&command.KeyClaimed != 0:
		a.N = a.N&^command.KeyClaimed | command.KeyUnclaimed
	}
	return a
}
