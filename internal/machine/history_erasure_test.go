package machine

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

const (
	erasureDay   = 24 * time.Hour
	erasureLimit = 2 * erasureDay
	erasureStep  = erasureLimit / 64 // between the ticks of an idle leader
)

// erasing is an idle cluster under the default limit.
type erasing struct{ *bulk }

func newErasing(t *testing.T) erasing { return erasing{newReserveBulk(t, version.Erasure)} }

func (c erasing) pass(d time.Duration) {
	for ; d > 0; d -= erasureStep {
		c.clock += uint64(min(d, erasureStep))
		c.do(0, command.OpTick, &command.KeepAlive{})
	}
}

func (c erasing) write(kind command.KeyOpKind, key, value string) command.Rev {
	c.do(c.other, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: kind, Key: key, Value: []byte(value)}}})
	c.do(c.other, command.OpAcknowledge, &command.KeepAlive{})
	return c.m.Rev()
}

func (c erasing) writeAndDelete() {
	c.write(command.KeyPut, "users/PRIVATE name", "PRIVATE value")
	c.write(command.KeyDelete, "users/PRIVATE name", "")
}

func (c erasing) holdsPrivateData() bool { return bytes.Contains(c.m.Encode(), []byte("PRIVATE")) }

func (c erasing) resume(prefix string, from command.Rev) command.Code {
	return c.m.Query(&command.Query{Kind: command.QueryHistory, Topic: command.TopicKeys, Name: prefix, Rev: from}).Code
}

func TestDeletedKeysStayInTheHistoryForOneIntervalAndLeaveWithinTheLimit(t *testing.T) {
	for offset := time.Duration(0); offset < erasureDay; offset += 100 * time.Minute {
		c := newErasing(t)
		c.pass(offset)
		before := c.write(command.KeyPut, "users/other", "v")
		c.writeAndDelete()
		deleted := c.m.Applied()

		c.pass(21*time.Hour - time.Second)
		require.Equal(t, command.OK, c.resume("users/", before))
		require.True(t, c.holdsPrivateData())

		require.NoError(t, c.m.Restore(c.m.Encode()))
		c.pass(erasureLimit - 21*time.Hour - 2*erasureStep)
		require.False(t, c.holdsPrivateData())
		require.GreaterOrEqual(t, c.m.Erasure().Log, deleted)
		require.Equal(t, command.Compacted, c.resume("users/", before))
	}
}

func TestOldCursorsOfQuietPrefixesSurviveErasure(t *testing.T) {
	c := newErasing(t)
	before := c.m.Rev()
	cursor := c.write(command.KeyPut, "users/quiet/k", "v")
	c.writeAndDelete()
	c.pass(10 * erasureDay)

	require.Empty(t, c.m.history.kept())
	for _, prefix := range []string{"users/quiet/", "users/quiet/k", "users/none/", "config/"} {
		require.Equal(t, command.OK, c.resume(prefix, cursor), prefix)
	}
	require.Equal(t, command.OK, c.resume("", c.m.Rev()))
	require.Equal(t, command.Compacted, c.resume("users/quiet/", before))
	require.Equal(t, command.Compacted, c.resume("users/PRIVATE name", cursor))
}

func TestAJumpOfTheWallClockErasesNothingRecent(t *testing.T) {
	const year = int64(365 * erasureDay)
	for _, jump := range []int64{year, -year} {
		c := newErasing(t)
		c.pass(21*time.Hour - time.Second)
		before := c.m.Rev()
		c.writeAndDelete()
		c.pass(2 * time.Second) // a round has just run

		for range 9 {
			c.skew += jump
			c.pass(time.Minute)
		}
		require.Equal(t, command.OK, c.resume("users/", before))
		require.Zero(t, c.m.Erasure().Log)

		c.pass(erasureDay)
		require.False(t, c.holdsPrivateData())
	}
}

func TestAnOutageCountsTowardErasure(t *testing.T) {
	c := newErasing(t)
	c.pass(time.Hour)
	c.writeAndDelete()
	c.skew += int64(erasureLimit)
	c.pass(time.Second)
	require.True(t, c.holdsPrivateData(), "watchers need time to come back")
	c.pass(10 * time.Minute)
	require.False(t, c.holdsPrivateData())
}

func TestErasureDropsTheExpiredResultsOfAutomaticIDs(t *testing.T) {
	c := newErasing(t)
	c.pass(21*time.Hour - time.Minute)
	require.Equal(t, command.OK, c.visit(ordinary, 1, command.AutomaticSuffix).Code)
	c.pass(30 * time.Minute)
	require.NotZero(t, c.m.Erasure().Snapshot)
	require.Equal(t, 1, c.m.onceKeys.Automatic.Len(), "it can still be repeated")
	c.pass(erasureDay)
	require.Zero(t, c.m.onceKeys.Automatic.Len())
}

func TestNothingIsErasedBeforeItsClusterVersion(t *testing.T) {
	for _, old := range []uint64{version.Second, version.Erasure - 1} { // Byzantine mode stays at the first of these
		c := erasing{newReserveBulk(t, old)}
		c.do(c.other, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k"}}})
		c.pass(10 * erasureDay)
		require.Len(t, c.m.history.kept(), 1)
		require.Zero(t, c.m.Erasure())

		c.do(0, command.OpVersion, &command.SetVersion{To: version.Erasure})
		c.pass(erasureDay)
		require.Len(t, c.m.history.kept(), 1, "the time before the upgrade does not count")
		c.pass(erasureDay)
		require.Empty(t, c.m.history.kept())
	}
}

func TestTheUpgradeRaisesOnlyTheDefaultLimitOfSchedules(t *testing.T) {
	for set, want := range map[uint64]uint64{0: 100_000, 500: 500, 200_000: 200_000} {
		c := newBulk(t, command.Bounds{Crons: set})
		c.do(0, command.OpVersion, &command.SetVersion{To: version.StoredSchedules})
		require.Equal(t, want, c.m.limit.Crons)
	}
}

// newErasingLongHistory returns a cluster whose next round has 25,000 events to drop, and a cursor from before them.
func newErasingLongHistory(t *testing.T, clusterVersion uint64) (erasing, command.Rev) {
	t.Helper()
	c := erasing{newBulk(t, command.Bounds{Events: 100_000})}
	c.do(0, command.OpVersion, &command.SetVersion{To: clusterVersion})
	cursor := c.write(command.KeyPut, "config/a", "v")
	for i := range 25_000 {
		c.write(command.KeyPut, fmt.Sprint("jobs/", i%100), "v")
	}
	c.writeAndDelete()
	c.pass(erasureDay)
	return c, cursor
}

func TestErasureOfALongHistoryKeepsQuietCursors(t *testing.T) {
	c, cursor := newErasingLongHistory(t, version.QuietWatches)
	before := c.m.Erasure().Snapshot
	c.pass(18 * time.Hour)

	// The leader goes on at once, and the replicas save no snapshot that still has the events.
	for range 2 {
		due, some := c.m.NextDue()
		require.True(t, some && due <= c.m.Clock())
		require.Equal(t, before, c.m.Erasure().Snapshot)
		require.NoError(t, c.m.Restore(c.m.Encode()))
		c.pass(time.Millisecond)
	}
	require.Equal(t, c.m.Applied(), c.m.Erasure().Snapshot)
	require.False(t, c.holdsPrivateData())
	require.Equal(t, command.OK, c.resume("config/", cursor))
	require.Equal(t, command.Compacted, c.resume("jobs/", cursor))
}

func TestErasureOfALongHistoryKeepsItsRuleAtVersion9(t *testing.T) {
	c, cursor := newErasingLongHistory(t, version.QuietWatches-1)
	c.pass(18 * time.Hour)
	require.False(t, c.holdsPrivateData())
	require.Equal(t, command.Compacted, c.resume("config/", cursor))
}
