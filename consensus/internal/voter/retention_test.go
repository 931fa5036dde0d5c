package voter

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// The log behind the oldest snapshot on its way is kept, and no longer than that: what a
// transfer pins for one peer is not let go by the end of another's.
func TestTheLogBehindATransferIsKeptUntilItEnds(t *testing.T) {
	var p pins
	require.Equal(t, ^uint64(0), p.least(), "nothing is on its way")
	p.hold(2, 70)
	p.hold(3, 50)
	require.EqualValues(t, 50, p.least())
	p.hold(3, 90) // the next snapshot to the same peer takes the place of the one before
	require.EqualValues(t, 70, p.least())
	p.release(2)
	require.EqualValues(t, 90, p.least())
	p.release(3)
	require.Equal(t, ^uint64(0), p.least())
}

// A restore brings the state through the log. Written anew for each Keep bytes of it, a state of
// n of them would be written n times, half of it on average.
func TestARestoreWritesItsStateAFewTimesHoweverLargeItIs(t *testing.T) {
	testsize.Medium(t)
	r := config.RetentionOf(&config.Config{Dir: "d"})
	const piece = 1 << 20
	for _, whole := range []int64{1 << 30, 8 << 30, 64 << 30} {
		var state, grown, last, written int64
		for state < whole {
			state += piece
			// Never rested: a machine of this size stands still for longer than the next Keep bytes take.
			if grown += piece; config.SnapshotDue(r, 0, grown, last, false) {
				written, last, grown = written+state, state, 0
			}
			require.LessOrEqual(t, grown, max(r.Keep, state/2), "a restart replays it, and the disk holds it")
		}
		require.Less(t, written, 3*whole+r.Keep, "a state of %d bytes", whole)
	}
}
