package nodetest_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// deploySchedule registers a schedule whose payloads are its interval and the tick.
func deploySchedule(t *testing.T, n *node.Node, every time.Duration) *workqueue.Queue[string] {
	t.Helper()
	q, err := workqueue.Open[string](n, "jobs", workqueue.Config{})
	require.NoError(t, err)
	require.NoError(t, q.Cron(t.Context(), "report", workqueue.Every(every), func(tick time.Time) string {
		return fmt.Sprint(tick.Format("04:05"), " ", every)
	}, workqueue.RunAll))
	return q
}

// sleepToSecond sleeps until that many seconds after the start of fake time.
func sleepToSecond(t *testing.T, s int) {
	left := time.Until(time.Date(2000, 1, 1, 0, 0, s, 0, time.UTC))
	require.Positive(t, left)
	time.Sleep(left)
}

func TestAScheduleFollowsACanaryAndItsRollback(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		sleepToSecond(t, 21)
		q := deploySchedule(t, c.Node(0), 10*time.Second)
		deploySchedule(t, c.Node(1), 10*time.Second)
		sleepToSecond(t, 32)
		deploySchedule(t, c.Node(2), 15*time.Second)
		sleepToSecond(t, 63)
		require.NoError(t, c.Node(2).Leave(t.Context()))
		sleepToSecond(t, 88)
		require.Equal(t, []string{"00:30 10s", "00:45 15s", "01:00 15s", "01:10 10s", "01:20 10s"}, slices.Sorted(maps.Keys(submitted(t, q))))
	})
}

func TestARestoreKeepsTheDefinitionThatTheNodesRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		sleepToSecond(t, 21)
		q := deploySchedule(t, n, 30*time.Second)
		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(t.Context(), &backup))
		sleepToSecond(t, 41)
		require.NoError(t, q.RemoveCron(t.Context(), "report"))
		deploySchedule(t, n, 10*time.Second)
		require.NoError(t, n.Admin().Restore(t.Context(), &backup))
		sleepToSecond(t, 78)
		require.Equal(t, map[string]int{"00:30 10s": 1, "00:50 10s": 1, "01:00 10s": 1, "01:10 10s": 1}, submitted(t, q))
	})
}

func TestAfterAPartitionTheLatestScheduleIsInForce(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for cut := range 2 {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3)
			q := deploySchedule(t, c.Node(0), 2*time.Second)
			deploySchedule(t, c.Node(1), 24*time.Hour)
			time.Sleep(3 * time.Second)
			c.Isolate(cut)
			time.Sleep(30 * time.Second)
			c.Heal()
			time.Sleep(10 * time.Second)
			before := submitted(t, q)
			time.Sleep(15 * time.Second)
			require.Equal(t, before, submitted(t, q), "node %d was cut off", cut)
		})
	}
}
