package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

const year = 8760 * time.Hour

func startSmall(t *testing.T, at time.Time) *bulk {
	c := startFromClock(t, version.SmallNumbers, at)
	require.True(t, c.m.Small())
	return c
}

func (c *bulk) restore(backup []byte) {
	c.tb.Helper()
	c.other = c.openFor(fmt.Sprint("restorer", c.m.applied), time.Minute)
	require.Equal(c.tb, command.OK, c.bringBackup(backup).Code)
	require.NoError(c.tb, c.m.Check())
}

func (c *bulk) putKey(key string) command.Rev {
	return c.do(c.other, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: key}}}).Rev
}

func (c *bulk) smallBackup() []byte { return c.backupFor(Destination{Version: c.m.Version()}) }

func (seen seenNumbers) fitFloat(c *bulk) bool {
	return max(seen[0], seen[1], seen[2], uint64(c.m.Rev())) < command.FloatLimit
}

func TestSmallNumbersRiseAndFitAFloatThroughManyRestores(t *testing.T) {
	for _, start := range []time.Time{time.Unix(0, 0), lateInTheHour.Add(-30 * year), lateInTheHour, lateInTheHour.Add(150 * year)} {
		for _, pause := range []time.Duration{0, 100 * time.Millisecond, time.Hour} {
			var seen seenNumbers
			c := startSmall(t, start)
			for i := range 60 {
				seen.exceed(c)
				backup := c.smallBackup()
				before, era := c.putKey("k"), c.m.Era()
				c.pass(pause)
				if i%2 == 0 {
					c.restore(backup)
				} else {
					require.NoError(t, c.m.RestoreSelf(Numbers{}, 0))
				}
				require.True(t, c.m.Era().Follows(before))
				require.Greater(t, c.m.Era().Incarnation, era.Incarnation)
			}
			seen.exceed(c)
			require.True(t, seen.fitFloat(c), "from %v, every %v: %v", start, pause, seen)
			if pause > 0 {
				seen.exceed(startSmall(t, c.wallTime().Add(time.Second)))
			}
		}
	}
}

func TestRestoreKeepsTheCountersOfRevisions(t *testing.T) {
	for _, from := range []int{version.Oldest, version.SmallNumbers} {
		for _, into := range []int{version.Oldest, version.SmallNumbers} {
			source := startFromClock(t, from, lateInTheHour)
			source.other = source.openFor("writer", time.Hour)
			source.putKey("a")
			rev := source.putKey("b")
			var seen seenNumbers
			seen.exceed(source)

			c := startFromClock(t, into, lateInTheHour.Add(time.Second))
			c.do(0, command.OpVersion, &command.SetVersion{To: version.SmallNumbers})
			var own seenNumbers
			own.exceed(c)
			before := c.m.Rev()
			c.restore(source.smallBackup())

			now := c.m.keys.revision("b")
			require.Greater(t, now, max(rev, before))
			require.Equal(t, source.m.Era().Counter(rev), c.m.Era().Counter(now))
			require.Greater(t, c.m.Era().Incarnation, source.m.Era().Incarnation)
			require.Equal(t, c.m.Era(), command.EraOfScan(c.m.Query(&command.Query{Kind: command.QueryScan, Limit: 1})))
			own.exceed(c)
			seen.exceed(c)
			require.Equal(t, from == into && from == version.SmallNumbers, seen.fitFloat(c), "version %d into %d", from, into)

			era, err := EraOf(c.m.Encode()[:MaxHeader])
			require.NoError(t, err)
			require.Equal(t, c.m.Era(), era)
		}
	}
}

func TestLargeNumbersOfABackupStillFollowTheClock(t *testing.T) {
	backup := startFromClock(t, version.Oldest, lateInTheHour).smallBackup()
	var seen seenNumbers
	for i := range 3 { // clusters that do not know of each other
		c := startSmall(t, lateInTheHour.Add(time.Duration(i+1)*time.Second))
		c.restore(backup)
		seen.exceed(c)
	}
}

func TestLowNumbersOfAnOldClusterStayBelowTheFloatLimit(t *testing.T) {
	c := newBulkAt(t, version.Oldest, time.Second)
	c.skew = lateInTheHour.UnixNano()
	var seen seenNumbers
	seen.exceed(c)
	require.Less(t, seen[0], uint64(10))

	c.do(0, command.OpVersion, &command.SetVersion{To: version.SmallNumbers})
	require.NoError(t, c.m.RestoreSelf(c.m.Numbers(), 0))
	seen.exceed(c)
	require.True(t, seen.fitFloat(c))
}

func TestSmallNumbersExceedUnrecordedOnesWhateverTheClockSays(t *testing.T) {
	const age = 20 * time.Second
	for _, behind := range []time.Duration{-year, 0, age - time.Millisecond, age, age + 500*time.Millisecond, time.Minute, year} {
		var seen seenNumbers
		first := startSmall(t, lateInTheHour)
		state := first.m.Encode()
		for range 50 {
			seen.exceed(first)
		}

		// Each successor ends before its first backup, and only its claim is left.
		last, claim := first, first.m.Numbers()
		for i, furtherBehind := range []time.Duration{0, 0, time.Minute, year} {
			lastRev := last.putKey("k")
			now := lateInTheHour.Add(age - behind - furtherBehind)
			m, err := decoded(state, nil)
			require.NoError(t, err)
			m.Exceed(claim)
			reserved := m.NextNumbers(version.SmallNumbers, now.UnixNano())
			backup, err := m.IntoBackup(Destination{Version: version.SmallNumbers})
			require.NoError(t, err)

			next := newBulkAt(t, version.SmallNumbers, time.Second)
			next.skew = now.UnixNano() - int64(next.clock)
			next.restore(backup)
			seen.exceed(next)
			require.True(t, seen.fitFloat(next))
			require.True(t, next.m.Era().Follows(lastRev))
			require.Equal(t, reserved.Era.Incarnation, next.m.Era().Incarnation)

			if last, claim = next, next.m.Numbers(); i%2 == 1 {
				claim = reserved // it has not even renewed its claim
			}
		}
	}
}

func TestRestoresOfABackupFromTheFutureStillFollowTheClock(t *testing.T) {
	for _, lead := range []time.Duration{2 * time.Hour, year} {
		backup := startSmall(t, lateInTheHour.Add(lead)).smallBackup()
		var seen seenNumbers
		for i := range 3 { // clusters that do not know of each other
			c := startSmall(t, lateInTheHour.Add(time.Duration(i)*time.Minute))
			c.restore(backup)
			seen.exceed(c)
		}
	}
}

func TestSmallStateContinuesAboveAClaimOfLargeNumbers(t *testing.T) {
	large := startFromClock(t, version.Oldest, lateInTheHour)
	var seen seenNumbers
	seen.exceed(large)

	c := startSmall(t, lateInTheHour.Add(-year))
	require.NoError(t, c.m.RestoreSelf(large.m.Numbers(), 0))
	require.Greater(t, c.m.Rev(), large.m.Rev())
	seen.exceed(c)
}

func TestOldStateContinuesAboveAClaimOfSmallNumbers(t *testing.T) {
	small := startSmall(t, lateInTheHour)
	var seen seenNumbers
	seen.exceed(small)

	c := newBulkAt(t, version.Oldest, time.Second) // its clock is not set
	require.NoError(t, c.m.RestoreSelf(small.m.Numbers(), 0))
	require.Greater(t, c.m.Rev(), small.m.Rev())
	seen.exceed(c)
}

func TestIDBlockWaitsOnlyForTheTimeSinceTheRestore(t *testing.T) {
	c := startSmall(t, lateInTheHour)
	c.other = c.openFor("taker", 2*year)
	lead := func(size uint64) time.Duration {
		return time.Duration(c.do(c.other, command.OpIDBlock, &command.IDBlock{Name: "ids", Size: size}).Token)
	}
	require.InDelta(t, 5*time.Second, lead(5_000_000), float64(10*time.Millisecond))

	c.skew -= int64(year)
	c.pass(time.Minute)
	require.Zero(t, lead(50_000_000))
}
