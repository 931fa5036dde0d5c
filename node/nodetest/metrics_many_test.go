package nodetest_test

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestMetricsCoverEveryQueueAndNoCounterDecreases(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		n := nodetest.New(t, 1).Node(0)
		highest := map[string]float64{}
		scrape := func(name string) (sum float64) {
			t.Helper()
			all, err := n.Metrics(ctx)
			require.NoError(t, err)
			for _, m := range all {
				for _, s := range m.Samples {
					if key := fmt.Sprint(m.Name, s.Labels); m.Type == node.MetricCounter {
						require.GreaterOrEqual(t, s.Value, highest[key], key)
						highest[key] = s.Value
					}
					if m.Name == name {
						require.LessOrEqual(t, len(m.Samples), 101)
						sum += s.Value
					}
				}
			}
			return sum
		}
		const failed = "clatter_queue_failed_total"
		var queues []*workqueue.Queue[int]
		fail := func(i int) {
			id, err := queues[i].Submit(ctx, 1)
			require.NoError(t, err)
			require.NoError(t, queues[i].Cancel(ctx, id, "no"))
		}
		for i := range 130 {
			q, err := workqueue.Open[int](n, fmt.Sprintf("q%03d", i), workqueue.Config{})
			require.NoError(t, err)
			queues = append(queues, q)
			fail(i)
		}
		require.EqualValues(t, 130, scrape(failed))
		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(ctx, &backup))
		fail(0)
		fail(129)
		require.NoError(t, queues[129].Pause(ctx))
		require.EqualValues(t, 132, scrape(failed))
		require.EqualValues(t, 1, scrape("clatter_queue_paused"))
		require.Contains(t, diagnosed(t, n), `"q129" is paused`)

		require.NoError(t, n.Admin().Restore(ctx, &backup))
		time.Sleep(time.Minute)
		require.EqualValues(t, 132, scrape(failed))
		require.NoError(t, queues[128].Delete(ctx, workqueue.DeleteOptions{Force: true}))
		fail(0)
		fail(129)
		require.EqualValues(t, 134, scrape(failed))
	})
}

func TestAVacantElectionShowsAmongMoreThanAReportLists(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		for i := range 128 {
			leader, err := n.Election(fmt.Sprintf("shard/%03d", i)).Campaign(t.Context(), nil)
			require.NoError(t, err)
			if i == 0 {
				require.NoError(t, leader.Resign(t.Context()))
			}
		}
		time.Sleep(10 * time.Second)
		require.InDelta(t, 10, metricOf(t, n, `election_vacant_seconds{class="shard"}`), 3)
	})
}
