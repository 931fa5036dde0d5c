package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// For each wait in the context of a hold all were searched who have what it waits for. With 4000 of
// both that took seconds, in which no replica applied anything. Now the bound on what one search
// looks at is far enough for the circle behind them.
func TestManyHoldersAreSearchedOnce(t *testing.T) {
	testsize.Large(t)
	for what, c := range map[string]struct{ held, wanted command.Acquire }{
		"lock":      {command.Acquire{Space: command.SpaceLock, Name: "x", Shared: true}, command.Acquire{Space: command.SpaceLock, Name: "x"}},
		"semaphore": {command.Acquire{Space: command.SpaceSemaphore, Name: "x", Permits: 1, Limit: 4000}, command.Acquire{Space: command.SpaceSemaphore, Name: "x", Permits: 1, Limit: 4000}},
	} {
		b := newRig(t, 3)
		add := func(session int, seq uint64, a command.Acquire) {
			b.add(command.Cmd{Session: b.ids[session], Seq: seq, Floor: seq, Op: command.OpAcquire}, &a)
		}
		for seq := range uint64(4000) {
			add(0, seq+1, c.held)
		}
		b.apply(b.entry())
		require.Equal(t, command.OK, b.acquire(1, 1, "outer").Code)
		require.Equal(t, command.OK, b.acquire(2, 1, "own").Code)
		c.wanted.Lineage = []command.HoldRef{{Session: b.ids[1], Seq: 1}}
		for seq := range uint64(4000) {
			add(1, seq+2, c.wanted)
		}
		b.apply(b.entry())
		require.Equal(t, command.Queued, b.acquire(1, 4002, "own", command.HoldRef{Session: b.ids[1], Seq: 1}).Code, what)
		require.Equal(t, command.Deadlock, b.acquire(2, 2, "outer", command.HoldRef{Session: b.ids[2], Seq: 1}).Code, what)
	}
}
