package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// EL-08: the wall clock of every second leader is an hour ahead, that of the others an hour
// behind. Nobody takes over from a leader that renews, and somebody does within TTL + 2 s of
// its death.
//
// Seen to fail: with a lease that is counted from the wall clock of its entry.
func TestEL08_WallClocksEndNoLeadership(t *testing.T) {
	m, seq := New(), uint64(0)
	const ttl, hour = 10 * second, 3600 * second
	do := func(at uint64, s command.SessionID, op command.Op, body command.Message) command.Outcome {
		seq++
		term := at/(10*second) + 1 // another leader every 10 s
		if at > 120*second {
			term = 13
		}
		wall := int64(at) + []int64{-hour, hour}[term%2]
		c := command.Cmd{Session: s, Seq: seq, Floor: seq, Op: op, Body: command.Encode(body)}
		if s == 0 {
			c.Seq, c.Floor = 0, 0
		}
		out, err := m.Apply(m.applied+1, term, command.AppendEntry(nil, command.Stamp{Clock: at, Wall: wall}, [][]byte{command.Encode(&c)}))
		require.NoError(t, err)
		return out
	}
	a := command.SessionID(do(1, 0, command.OpOpenSession, &command.OpenSession{TTL: ttl, Node: "a"}).Answers[0].Result.N)
	b := command.SessionID(do(2, 0, command.OpOpenSession, &command.OpenSession{TTL: ttl, Node: "b"}).Answers[0].Result.N)
	require.Equal(t, command.OK, do(3, a, command.OpAcquire, &command.Acquire{Space: command.SpaceElection, Name: "e"}).Answers[0].Result.Code)
	require.Equal(t, command.Queued, do(4, b, command.OpAcquire, &command.Acquire{Space: command.SpaceElection, Name: "e"}).Answers[0].Result.Code)
	died := uint64(120 * second)
	for at := uint64(2 * second); ; at += second / 2 {
		alive := []command.SessionID{b}
		if at <= died {
			alive = []command.SessionID{a, b}
		}
		do(at, 0, command.OpKeepAlive, &command.KeepAlive{Sessions: alive})
		for _, e := range do(at, 0, command.OpExpire, &command.Expire{Limit: 10}).Events {
			if e.Kind != command.EventGranted {
				continue
			}
			require.Equal(t, b, e.Session)
			require.GreaterOrEqual(t, at, died+ttl, "no take-over while a may believe")
			require.LessOrEqual(t, at, died+ttl+2*second)
			return
		}
		require.Less(t, at, died+hour, "no take-over at all")
	}
}
