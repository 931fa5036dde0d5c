package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// upgraded is a rig at version 2 with one session, whose clocks the test moves.
type upgraded struct {
	*rig
	clock, wall time.Duration
}

func newUpgraded(t *testing.T) *upgraded {
	b := &upgraded{rig: newRig(t, 1)}
	b.setVersion(2)
	b.clock, b.wall = time.Duration(b.m.clock), time.Duration(b.m.wall)
	return b
}

func (b *upgraded) run(d time.Duration) { b.clock, b.wall = b.clock+d, b.wall+d }

func (b *upgraded) send(op command.Op, body command.Message) command.Result {
	return b.sendOnce("", op, body)
}

// sendOnce applies a command and then goes on from a snapshot.
func (b *upgraded) sendOnce(once string, op command.Op, body command.Message) command.Result {
	b.seq++
	cmd := command.Cmd{Session: b.ids[0], Seq: b.seq, Floor: b.seq, Op: op, Body: command.Encode(body), Once: command.OnceKey{Key: once}}
	entry := command.AppendEntry(nil, command.Stamp{Clock: uint64(b.clock), Wall: int64(b.wall)}, [][]byte{cmd.Encode()})
	out, err := applyUnderView(b.tb, b.m, b.m.applied+1, b.m.term, entry)
	require.NoError(b.tb, err)
	require.NoError(b.tb, b.m.Check())
	require.NoError(b.tb, b.m.Restore(b.m.Encode()))
	return out.Answers[0].Result
}

func (b *upgraded) hold(name string) command.Guard {
	r := b.send(command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name})
	return command.Guard{Space: command.SpaceLock, Name: name, Hold: command.HoldRef{Session: b.ids[0], Seq: b.seq}, Token: r.Token}
}

func (b *upgraded) put(key string, bytes int, guards ...command.Guard) command.Code {
	return b.send(command.OpTxn, &command.Txn{Guards: guards, Ops: []command.KeyOp{{Kind: command.KeyPut, Key: key, Value: make([]byte, bytes)}}}).Code
}

func TestAReservationKeepsItsCapacityUntilItIsUsedOrItsHoldEnds(t *testing.T) {
	for name, bounds := range map[string]command.Bounds{"keys": {Keys: 1}, "bytes": {KeyBytes: reservedBytes}} {
		t.Run(name, func(t *testing.T) {
			b := newUpgraded(t)
			b.send(command.OpBounds, &bounds)
			first, other := b.hold("first"), b.hold("other")
			require.Equal(t, command.OK, b.send(command.OpReserve, &command.Reserve{Guard: first, Key: "a"}).Code)
			require.Equal(t, command.Full, b.send(command.OpReserve, &command.Reserve{Guard: other, Key: "b"}).Code)
			require.Equal(t, command.Full, b.put("b", 0))
			require.Equal(t, command.Full, b.put("b", 0, first), "it is for another key")

			b.send(command.OpRelease, &command.Release{Space: command.SpaceLock, Name: "first", Target: first.Hold.Seq, Token: first.Token})
			require.Equal(t, command.StaleToken, b.send(command.OpReserve, &command.Reserve{Guard: first, Key: "a"}).Code)
			require.Equal(t, command.OK, b.send(command.OpReserve, &command.Reserve{Guard: other, Key: "b"}).Code)
			require.Equal(t, command.OK, b.put("b", 10*reservedBytes, other))
			require.Empty(t, b.m.locks.Reserved)
			require.Equal(t, command.Conflict, b.send(command.OpReserve, &command.Reserve{Guard: other, Key: "b"}).Code)
			require.Equal(t, command.Full, b.send(command.OpReserve, &command.Reserve{Guard: other, Key: "c"}).Code)
		})
	}
}

func TestAnOutageCountsForStoredResultsButNotForKeyTTLs(t *testing.T) {
	b := newUpgraded(t)
	hour := uint64(time.Hour)
	b.send(command.OpTxn, &command.Txn{Ops: []command.KeyOp{
		{Kind: command.KeyPut, Key: "lease", TTL: hour},
		{Kind: command.KeyPut, Key: "short", TTL: hour, RealTime: true},
		{Kind: command.KeyPut, Key: "long", TTL: 3 * hour, RealTime: true},
	}})
	add := func() uint64 { return b.sendOnce("call", command.OpAdd, &command.Add{Name: "c", Delta: 1}).N }
	add()

	b.wall += 2 * time.Hour
	require.EqualValues(t, 1, add(), "a call that the outage interrupted can still be repeated")
	require.False(t, b.m.keys.find("short").Found)
	b.run(2 * time.Minute)
	require.EqualValues(t, 2, add())
	require.True(t, b.m.keys.find("lease").Found)
	require.True(t, b.m.keys.find("long").Found)
	b.run(time.Hour)
	add()
	require.Zero(t, b.m.keys.byName.Len())
}
