package workqueue_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/cron"
)

// zoneEdition returns a zone that is UTC from 2010 on, and so many minutes ahead of that in the bubble's year 2000.
// Nodes take all editions for the same zone.
func zoneEdition(t *testing.T, minutesAhead int) *time.Location {
	b := append([]byte("TZif"), make([]byte, 16)...)
	for _, count := range []uint32{0, 0, 0, 1, 2, 4} { // one transition, two offsets, four bytes of names
		b = binary.BigEndian.AppendUint32(b, count)
	}
	b = append(binary.BigEndian.AppendUint32(b, uint32(time.Date(2010, 1, 1, 0, 0, 0, 0, time.UTC).Unix())), 1)
	for _, minutes := range []int{minutesAhead, 0} {
		b = append(binary.BigEndian.AppendUint32(b, uint32(minutes*60)), 0, 0)
	}

	zone, err := time.LoadLocationFromTZData("Test/Editions", append(b, "ZZZ\x00"...))
	require.NoError(t, err)
	return zone
}

// registerIn registers a schedule whose payloads are the local times of its ticks.
func registerIn(t *testing.T, q *workqueue.Queue[string], line string, zone *time.Location, c workqueue.CatchUp) {
	s, err := cron.Parse(line, zone)
	require.NoError(t, err)
	require.NoError(t, q.Cron(t.Context(), "daily", s, func(tick time.Time) string { return tick.In(zone).Format("15:04") }, c))
}

func digestPayloads(t *testing.T, q *workqueue.Queue[string]) (all []string) {
	for task, err := range q.List(t.Context(), workqueue.Filter{}) {
		require.NoError(t, err)
		var payload string
		require.NoError(t, task.Payload(&payload))
		all = append(all, payload)
	}
	return all
}

// The editions differ by four minutes. A deploy replaces one by the other, before, between or after the ticks.
func TestCronTicksOnceWhenADeployChangesTheZoneDatabase(t *testing.T) {
	testsize.Medium(t)
	for _, policy := range []workqueue.CatchUp{workqueue.RunOnce, workqueue.SkipMissed, workqueue.RunAll} {
		for _, ahead := range [][2]int{{0, 4}, {4, 0}} {
			for _, deploy := range []int{30, 210, 330} {
				t.Run(fmt.Sprint(policy, ahead, deploy), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) {
						const line = "5,7,9 0 * * *"
						q := openDigests(t, nodetest.Single(t))
						registerIn(t, q, line, zoneEdition(t, ahead[0]), policy)
						sleepUntilSecond(deploy)
						registerIn(t, q, line, zoneEdition(t, ahead[1]), policy)
						sleepUntilSecond(11 * 60)
						require.Equal(t, []string{"00:05", "00:07", "00:09"}, digestPayloads(t, q))
					})
				})
			}
		}
	}
}

func TestCronTicksOnceOnNodesWithDifferentZoneDatabases(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2)
		q := openDigests(t, c.Node(0))
		registerIn(t, q, "3,4 0 * * *", zoneEdition(t, 2), workqueue.RunAll)
		registerIn(t, openDigests(t, c.Node(1)), "3,4 0 * * *", zoneEdition(t, 0), workqueue.RunAll)
		sleepUntilSecond(5 * 60)
		require.Equal(t, []string{"00:03", "00:04"}, digestPayloads(t, q))
	})
}

func TestCronRestoreReturnsToTheBackupsLocalTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const line = "4,5 0 * * *"
		n := nodetest.Single(t)
		q := openDigests(t, n)
		registerIn(t, q, line, zoneEdition(t, 3), workqueue.RunAll)
		sleepUntilSecond(90)
		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(t.Context(), &backup))

		sleepUntilSecond(150)
		registerIn(t, q, line, zoneEdition(t, 0), workqueue.RunAll)
		require.NoError(t, n.Admin().Restore(t.Context(), &backup))
		sleepUntilSecond(6 * 60)
		require.Equal(t, []string{"00:04", "00:05"}, digestPayloads(t, q))
	})
}

func TestCronMovedToAZoneThatIsBehindTicksAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := openDigests(t, nodetest.Single(t))
		registerIn(t, q, "1 9 * * *", time.FixedZone("east", 9*3600), workqueue.RunOnce)
		sleepUntilSecond(90)
		registerIn(t, q, "2 0 * * *", time.UTC, workqueue.RunOnce)
		sleepUntilSecond(150)
		require.Equal(t, []string{"09:01", "00:02"}, digestPayloads(t, q))
	})
}
