package machine

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

func TestACarryIsStoredAndCountedFromVersion2On(t *testing.T) {
	sent := []string{"one", "one", "", "one", strings.Repeat("x", maxCarry)}
	for v, want := range map[uint8][]string{version.First: make([]string, len(sent)), version.Second: sent} {
		m := New()
		if v == version.Second {
			m.migrate(v, 0, 0)
		}
		var id SessionID
		do := func(op Op, body Message) Outcome {
			cmd := Cmd{Session: id, Seq: m.applied, Floor: m.applied, Op: op, Body: Encode(body)}
			out, err := m.Apply(m.applied+1, 1, AppendEntry(nil, Stamp{}, [][]byte{Encode(&cmd)}))
			require.NoError(t, err)
			require.NoError(t, m.Check())
			return out
		}
		id = SessionID(do(OpOpenSession, &OpenSession{TTL: 100 * second, Node: "n"}).Answers[0].Result.N)
		submit := &Submit{Queue: "q"}
		for _, carry := range sent {
			submit.Tasks = append(submit.Tasks, TaskSpec{Carry: carry})
		}
		do(OpSubmit, submit)
		require.EqualValues(t, len(strings.Join(want, "")), m.tasks.queues["q"].pending)

		snapshot := m.Encode()
		m = New()
		require.NoError(t, m.Restore(snapshot))
		var given Assignment
		require.NoError(t, Decode(do(OpWant, &Want{Queue: "q", N: 9}).Events[0].Body, &given))
		var got []string
		finish := Finish{Queue: "q"}
		for _, x := range given.Tasks {
			got, finish.Ends = append(got, x.Carry), append(finish.Ends, End{ID: x.ID, Claim: x.Claim, How: EndDone})
		}
		require.Equal(t, want, got)
		do(OpFinish, &finish)
		require.Zero(t, m.tasks.queues["q"].pending+m.tasks.queues["q"].kept, "a finished task keeps none")

		tooLarge := do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{Carry: strings.Repeat("x", maxCarry+1)}}})
		require.Equal(t, v == version.Second, tooLarge.Answers[0].Result.Code == Invalid)
	}
}
