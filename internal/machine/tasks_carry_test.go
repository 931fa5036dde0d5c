package machine

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestACarryIsStoredAndCountedFromVersion2On(t *testing.T) {
	sent := []string{"one", "one", "", "one", strings.Repeat("x", command.MaxCarry)}
	for v, want := range map[uint8][]string{version.First: make([]string, len(sent)), version.Second: sent} {
		m := New()
		if v == version.Second {
			m.migrate(v, 0, 0)
		}
		var id command.SessionID
		do := func(op command.Op, body command.Message) command.Outcome {
			cmd := command.Cmd{Session: id, Seq: m.applied, Floor: m.applied, Op: op, Body: command.Encode(body)}
			out, err := m.Apply(m.applied+1, 1, command.AppendEntry(nil, command.Stamp{}, [][]byte{command.Encode(&cmd)}))
			require.NoError(t, err)
			require.NoError(t, m.Check())
			return out
		}
		id = command.SessionID(do(command.OpOpenSession, &command.OpenSession{TTL: 100 * second, Node: "n"}).Answers[0].Result.N)
		submit := &command.Submit{Queue: "q"}
		for _, carry := range sent {
			submit.Tasks = append(submit.Tasks, command.TaskSpec{Carry: carry})
		}
		do(command.OpSubmit, submit)
		require.EqualValues(t, len(strings.Join(want, "")), m.used().Pending)

		snapshot := m.Encode()
		m = New()
		require.NoError(t, m.Restore(snapshot))
		var given command.Assignment
		require.NoError(t, command.Decode(do(command.OpWant, &command.Want{Queue: "q", N: 9}).Events[0].Body, &given))
		var got []string
		finish := command.Finish{Queue: "q"}
		for _, x := range given.Tasks {
			got, finish.Ends = append(got, x.Carry), append(finish.Ends, command.End{ID: x.ID, Claim: x.Claim, How: command.EndDone})
		}
		require.Equal(t, want, got)
		do(command.OpFinish, &finish)
		require.Zero(t, m.used().Pending+m.used().Kept, "a finished task keeps none")

		tooLarge := do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Carry: strings.Repeat("x", command.MaxCarry+1)}}})
		require.Equal(t, v == version.Second, tooLarge.Answers[0].Result.Code == command.Invalid)
	}
}
