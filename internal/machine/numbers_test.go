package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

// lateInTheHour is a wall time from which a few minutes lead into the next incarnation.
var lateInTheHour = time.Date(2030, 1, 1, 0, 57, 0, 0, time.UTC)

// startFromClock returns a new cluster, as a leader without a store starts it.
func startFromClock(t *testing.T, clusterVersion int, at time.Time) *bulk {
	c := newBulkAt(t, clusterVersion, time.Second)
	c.skew = at.UnixNano() - int64(c.clock)
	backup, err := Empty(version.Third, at.UnixNano()).IntoBackup(Destination{})
	require.NoError(t, err)
	require.Equal(t, command.OK, c.bringBackup(backup).Code)
	return c
}

func (c *bulk) wallTime() time.Time { return time.Unix(0, int64(c.clock)+c.skew) }

func (c *bulk) pass(d time.Duration) {
	c.clock += uint64(d)
	c.do(0, command.OpTick, &command.Suspend{})
}

// seenNumbers are the last token, block of IDs and session ID that a system outside the cluster has seen.
type seenNumbers [3]uint64

// exceed requires that the cluster issues higher ones.
func (seen *seenNumbers) exceed(c *bulk) {
	c.tb.Helper()
	c.other = c.openFor(fmt.Sprint("n", c.m.applied), 1000*time.Hour)
	hold := c.lockWithDelay(c.other, "m", 0)
	c.do(c.other, command.OpRelease, &command.Release{Space: hold.Space, Name: hold.Name, Target: hold.Hold.Seq, Token: hold.Token})
	first := c.do(c.other, command.OpIDBlock, &command.IDBlock{Name: "ids", Size: 1000}).N
	for i, n := range []uint64{uint64(hold.Token), first, uint64(c.other)} {
		require.Greater(c.tb, n, seen[i], "number %d", i)
	}
	*seen = seenNumbers{uint64(hold.Token), first + 999, uint64(c.other)}
}

func TestANewClusterExceedsTheNumbersOfOneThatWasRestoredManyTimes(t *testing.T) {
	testsize.LargeRaced(t)
	ways := []struct {
		name    string
		version int
		restore func(c *bulk, backup []byte)
	}{
		{"restore", version.Fourth, func(c *bulk, backup []byte) { require.Equal(t, command.OK, c.bringBackup(backup).Code) }},
		{"lost majority", version.Fourth, func(c *bulk, _ []byte) { require.NoError(t, c.m.RestoreSelf(Numbers{}, 0)) }},
		{"lost majority at version 3", version.Third, func(c *bulk, _ []byte) { require.NoError(t, c.m.RestoreSelf(Numbers{}, 0)) }},
	}
	for _, way := range ways {
		for _, pause := range []time.Duration{100 * time.Millisecond, 4 * time.Second} {
			t.Run(fmt.Sprint(way.name, " every ", pause), func(t *testing.T) {
				var seen seenNumbers
				c := startFromClock(t, way.version, lateInTheHour)
				backup := c.backupFor(Destination{Version: way.version})
				for range 70 { // more than floorHours
					seen.exceed(c)
					c.pass(pause)
					before := command.IncarnationOf(c.m.Rev())
					way.restore(c, backup)
					require.Greater(t, command.IncarnationOf(c.m.Rev()), before, "revisions show each restore")
				}
				seen.exceed(c)
				seen.exceed(startFromClock(t, way.version, c.wallTime().Add(time.Second)))
			})
		}
	}
}

func TestARestoreExceedsUnrecordedNumbersWhateverTheClockSays(t *testing.T) {
	const age = 20 * time.Second
	for _, behind := range []time.Duration{0, age - time.Millisecond, age, age + 500*time.Millisecond, time.Minute, 100 * time.Hour, 10 * 8760 * time.Hour} {
		var seen seenNumbers
		first := startFromClock(t, version.Fourth, lateInTheHour)
		state := first.m.Encode()
		for range 100 {
			seen.exceed(first)
		}
		// Each successor ends before its first backup, and only its claim is left.
		last := first
		for _, furtherBehind := range []time.Duration{0, 0, time.Minute} {
			m, err := decoded(state, nil)
			require.NoError(t, err)
			m.Exceed(last.m.Numbers())
			backup, err := m.IntoBackup(Destination{Version: version.Fourth})
			require.NoError(t, err)
			next := newBulkAt(t, version.Fourth, time.Second)
			next.skew = lateInTheHour.Add(age-behind-furtherBehind).UnixNano() - int64(next.clock)
			require.Equal(t, command.OK, next.bringBackup(backup).Code)
			seen.exceed(next)
			require.Greater(t, command.IncarnationOf(next.m.Rev()), command.IncarnationOf(last.m.Rev()))
			last = next
		}
	}
}

func TestAClaimWithoutABaseReservesItsWholeIncarnation(t *testing.T) {
	c := startFromClock(t, version.Fourth, lateInTheHour)
	claimed := c.m.Incarnation
	require.NoError(t, c.m.RestoreSelf(Numbers{Era: command.Era{Incarnation: claimed}}, 0))
	require.Greater(t, c.m.Base(), claimed<<command.CounterBits|table.CounterMask)
}

func TestABackupForVersionThreeContinuesAboveItsRevisions(t *testing.T) {
	c := startFromClock(t, version.Third, lateInTheHour)
	for range 3 {
		c.pass(time.Second)
		require.NoError(t, c.m.RestoreSelf(Numbers{}, 0))
	}
	before := c.m.Rev()
	c.other = c.openFor("restorer", time.Hour)
	require.Equal(t, command.OK, c.bringBackup(c.backupFor(Destination{Version: version.Third})).Code)
	require.Greater(t, command.IncarnationOf(c.m.Rev()), command.IncarnationOf(before))
}

func TestAHoldFromBeforeARestoreInTheSameIncarnationGuardsNoWrite(t *testing.T) {
	c := startFromClock(t, version.Fourth, lateInTheHour)
	incarnation := c.m.Incarnation
	hold := c.lockWithDelay(c.openFor("holder", time.Minute), "m", 0)
	require.Equal(t, command.OK, c.bringBackup(c.backupFor(Destination{Version: version.Fourth})).Code)
	require.Equal(t, incarnation, c.m.Incarnation)
	write := &command.Txn{Guards: []command.Guard{hold}, Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k"}}}
	require.Equal(t, command.StaleToken, c.try(c.other, command.OpTxn, write).Code)
}
