package machine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// For each wait in the context of a hold all were searched who have what it waits for. With 4000 of
// both that took seconds, in which no replica applied anything. Now the bound on what one search
// looks at is far enough for the circle behind them.
func TestManyHoldersAreSearchedOnce(t *testing.T) {
	for what, c := range map[string]struct{ held, wanted Acquire }{
		"lock":      {Acquire{Space: SpaceLock, Name: "x", Shared: true}, Acquire{Space: SpaceLock, Name: "x"}},
		"semaphore": {Acquire{Space: SpaceSemaphore, Name: "x", Permits: 1, Limit: 4000}, Acquire{Space: SpaceSemaphore, Name: "x", Permits: 1, Limit: 4000}},
	} {
		b := newRig(t, 3)
		add := func(session int, seq uint64, a Acquire) {
			b.add(Cmd{Session: b.ids[session], Seq: seq, Floor: seq, Op: OpAcquire}, &a)
		}
		for seq := range uint64(4000) {
			add(0, seq+1, c.held)
		}
		b.apply(b.entry())
		require.Equal(t, OK, b.acquire(1, 1, "outer").Code)
		require.Equal(t, OK, b.acquire(2, 1, "own").Code)
		c.wanted.Lineage = []HoldRef{{b.ids[1], 1}}
		for seq := range uint64(4000) {
			add(1, seq+2, c.wanted)
		}
		b.apply(b.entry())
		require.Equal(t, Queued, b.acquire(1, 4002, "own", HoldRef{b.ids[1], 1}).Code, what)
		require.Equal(t, Deadlock, b.acquire(2, 2, "outer", HoldRef{b.ids[2], 1}).Code, what)
	}
}
