package machine

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func (r *timedRig) entry(op command.Op, body command.Message) []byte {
	r.seq++
	c := command.Cmd{Session: r.session, Seq: r.seq, Op: op, Body: command.Encode(body)}
	return command.AppendEntry(nil, command.Stamp{Clock: r.clock, Wall: r.wall}, [][]byte{c.Encode()})
}

func TestAPanicInACommandIsAnErrorThatHaltsTheMachine(t *testing.T) {
	const secret = "a user's value"
	r := newTimedRig(t, version.Newest)
	Fault = func([]byte) { panic(secret) }
	defer func() { Fault = nil }()
	index := r.m.Applied() + 1
	_, err := r.m.Apply(index, 1, r.entry(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: []byte(secret)}}}))

	var bug *PanicError
	require.ErrorAs(t, err, &bug)
	require.Equal(t, index, bug.Index)
	require.Equal(t, "submit", bug.Operation)
	require.True(t, strings.HasPrefix(bug.Stack, "machine."+t.Name()+".func1 panic_test.go:"), bug.Stack)
	require.NotContains(t, err.Error()+bug.Stack, secret)
	require.Equal(t, index-1, r.m.Applied())

	require.Equal(t, err, r.m.Err())
	_, again := r.m.Apply(index, 1, nil)
	require.Equal(t, err, again)
	_, again = r.m.TryQuery(&command.Query{Kind: command.QueryStats, Name: "q"})
	require.Equal(t, err, again)
}

func TestAPanicOutsideTheCommandsOfAnEntryIsNotBlamedOnThem(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Newest)
	r.m.parts = append(r.m.parts, nil)
	_, err := r.m.Apply(9, 1, r.entry(command.OpPause, &command.Pause{Queue: "q"}))
	require.ErrorContains(t, err, "log entry 9 (timers and cleanup): runtime error: invalid memory address")
}

func TestAPanicInAChangeOfVotersNamesItsEntry(t *testing.T) {
	t.Parallel()
	m := New()
	_, err := m.Reconfigure(9, 1, nil)
	require.ErrorContains(t, err, "log entry 9 (change of voters)")
	require.Equal(t, err, m.Err())
}

type panickingReader struct{}

func (panickingReader) Read([]byte) (int, error) { panic("a user's value") }

func TestAPanicWhileASnapshotIsDecodedIsAnError(t *testing.T) {
	t.Parallel()
	_, err := Load(panickingReader{}, 100)
	require.EqualError(t, err, "a bug in clatter made the state machine panic in snapshot decoding: a panic with a value of type string")
}
