package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// Whoever stands behind the next one is told nothing: no herd wakes up.
//
// Seen to fail: with an event for each that waits.
func TestTheNextInLineIsToldAlone(t *testing.T) {
	for _, space := range []command.Space{command.SpaceLock, command.SpaceElection} {
		l := newLoad(t)
		ids := l.open(1000)
		for _, id := range ids {
			l.add(command.Cmd{Session: id, Seq: 1, Floor: 1, Op: command.OpAcquire}, &command.Acquire{Space: space, Name: "x"})
		}
		require.Equal(t, command.Token(1), l.apply(l.entry()).Answers[0].Result.Token)
		for i, id := range ids[:999] {
			l.add(command.Cmd{Session: id, Seq: 2, Floor: 2, Op: command.OpRelease}, &command.Release{Space: space, Name: "x", Target: 1, Token: command.Token(i + 1)})
			var told []command.SessionID
			for _, e := range l.apply(l.entry()).Events {
				if e.Session != 0 {
					told = append(told, e.Session)
				}
			}
			require.Equal(t, ids[i+1:i+2], told)
		}
	}
}
