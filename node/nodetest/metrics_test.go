package nodetest_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// seriesOf parses a /metrics page into values by series, which is the name with its labels.
func seriesOf(t *testing.T, page string) map[string]float64 {
	t.Helper()
	all := map[string]float64{}
	for line := range strings.Lines(page) {
		if line[0] == '#' {
			continue
		}
		cut := strings.LastIndexByte(line, ' ')
		value, err := strconv.ParseFloat(strings.TrimSpace(line[cut:]), 64)
		require.NoError(t, err)
		_, twice := all[line[:cut]]
		require.False(t, twice, line)
		all[line[:cut]] = value
	}
	return all
}

// metricOf returns the value of one series, which is named without the prefix.
func metricOf(t *testing.T, n *node.Node, series string) float64 {
	t.Helper()
	_, page := served(t, n, "/metrics")
	value, ok := seriesOf(t, page)["clatter_"+series]
	require.True(t, ok, "%s has no series %s", n.Name(), series)
	return value
}

// withEveryRole runs a test on the leader, a follower, a standby, a stopped replica and a client.
func withEveryRole(t *testing.T, test func(t *testing.T, r *healthRig, roles []*node.Node)) {
	synctest.Test(t, func(t *testing.T) {
		r := newHealthRig(t)
		t.Cleanup(func() { r.Kill(r.stopped) })
		time.Sleep(healthSettle)
		test(t, r, []*node.Node{r.Node(r.leader), r.Node(r.follower), r.Node(r.standby), r.Node(r.stopped), r.Node(r.client)})
	})
}

func TestLockMetricsCountTheCallsOfEachKindOfNode(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	withEveryRole(t, func(t *testing.T, _ *healthRig, roles []*node.Node) {
		for _, n := range roles {
			const labels = `{kind="mutex",class="orders"`
			m := n.Mutex("orders/7")
			h, err := m.Lock(t.Context())
			require.NoError(t, err)
			require.ErrorIs(t, errorOf(m.TryLock(t.Context())), lock.ErrLocked)
			require.ErrorIs(t, errorOf(m.Lock(h.Context())), lock.ErrDeadlock)
			brief, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			require.ErrorIs(t, errorOf(m.Lock(brief)), context.DeadlineExceeded)
			cancel()
			require.InDelta(t, 3, metricOf(t, n, "lock_oldest_hold_seconds"+labels+"}"), 0.1)
			require.NoError(t, h.Unlock(t.Context()))

			for series, want := range map[string]float64{
				`lock_hold_seconds_bucket%s,le="2.5"}`: 0, `lock_hold_seconds_bucket%s,le="10"}`: 1, `lock_hold_seconds_sum%s}`: 3,
				`lock_wait_seconds_count%s}`: 1, `lock_oldest_hold_seconds%s}`: 0, `lock_lost_total%s}`: 0,
				`lock_failed_total%s,reason="busy"}`: 1, `lock_failed_total%s,reason="timeout"}`: 1,
				`lock_failed_total%s,reason="deadlock"}`: 1, `lock_failed_total%s,reason="other"}`: 0,
			} {
				require.InDelta(t, want, metricOf(t, n, fmt.Sprintf(series, labels)), 0.1, "%s: %s", n.Name(), series)
			}
			require.Positive(t, metricOf(t, n, `call_seconds_count{op="acquire"}`))
		}
	})
}

func TestAnOutageShowsInTheMetricsOfEachKindOfNode(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	withEveryRole(t, func(t *testing.T, r *healthRig, roles []*node.Node) {
		var before []node.Activity
		for _, n := range roles {
			require.NoError(t, errorOf(n.Mutex("m/"+n.Name()).Lock(t.Context())))
			before = append(before, n.Activity())
		}
		time.Sleep(30 * time.Second)
		for i, n := range roles {
			require.Equal(t, before[i].Leaderless, n.Activity().Leaderless, n.Name())
			require.Positive(t, metricOf(t, n, `call_seconds_count{op="renew"}`), n.Name())
		}

		require.NoError(t, r.Node(r.leader).Admin().Transfer(t.Context(), r.Node(r.other).Name()))
		time.Sleep(healthSettle)
		for i, n := range roles {
			require.EqualValues(t, before[i].LeaderChanges+1, metricOf(t, n, "raft_leader_changes_total"), n.Name())
		}

		r.Isolate(r.follower)
		r.Isolate(r.other)
		time.Sleep(time.Minute)
		for i, n := range roles {
			require.InDelta(t, 60, (n.Activity().Leaderless - before[i].Leaderless).Seconds(), healthSettle.Seconds(), n.Name())
			require.EqualValues(t, 1, metricOf(t, n, `lock_lost_total{kind="mutex",class="m"}`), n.Name())
		}
	})
}

// The candidate has the only session, so after its crash the cluster writes no entries.
func TestAVacancyGrowsOnAnIdleCluster(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(expect3), nodetest.Configure(short), nodetest.Configure(func(i int, cfg *node.Config) { cfg.NonVoter = i > 2 }))
		const vacant = `election_vacant_seconds{class="shard"}`
		require.NoError(t, errorOf(c.Node(4).Election("shard/1").Campaign(t.Context(), nil)))
		time.Sleep(5 * time.Second)
		require.EqualValues(t, 1, metricOf(t, c.Node(4), `election_won_total{class="shard"}`))
		require.Zero(t, metricOf(t, c.Node(0), vacant))

		c.Crash(4)
		time.Sleep(time.Minute)
		for i := range 4 {
			require.InDelta(t, 57, metricOf(t, c.Node(i), vacant), 3)
		}
		require.NoError(t, errorOf(c.Node(3).Election("shard/1").Campaign(t.Context(), nil)))
		time.Sleep(2 * time.Second)
		require.Zero(t, metricOf(t, c.Node(0), vacant))
	})
}

func TestTaskMetricsAreCountedWhereTheTaskRuns(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		q, err := workqueue.Open[int](c.Node(0), "jobs", workqueue.Config{})
		require.NoError(t, err)
		require.NoError(t, errorOf(q.Submit(t.Context(), 1)))
		time.Sleep(20 * time.Second)
		handle(t, c.Node(1), workqueue.Config{}, workqueue.Workers{N: 1}, func(context.Context, *workqueue.Task[int]) error {
			time.Sleep(3 * time.Second)
			return nil
		})
		time.Sleep(10 * time.Second)
		require.InDelta(t, 20, metricOf(t, c.Node(1), `task_delay_seconds_sum{queue="jobs"}`), 1)
		require.InDelta(t, 3, metricOf(t, c.Node(1), `task_run_seconds_sum{queue="jobs"}`), 0.1)
		require.EqualValues(t, 1, metricOf(t, c.Node(1), `task_run_seconds_count{queue="jobs"}`))
		for _, submitter := range c.Node(0).Activity().Queues {
			require.Zero(t, submitter.Run.Count())
		}
	})
}

func TestAClassFunctionCannotCorruptMetricsOrShowKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) {
			cfg.Class = func(name string) string { return name + "\"} 1\r\n\x1b\xff" }
		})).Node(0)
		require.NoError(t, errorOf(n.Mutex(once.Prefix+"card-4111").Lock(t.Context())))
		for i := range 120 {
			require.NoError(t, errorOf(n.Mutex(strconv.Itoa(i)).Lock(t.Context())))
		}
		_, page := served(t, n, "/metrics")
		require.NotContains(t, page, "card-4111")
		require.Equal(t, 101, strings.Count(page, "\nclatter_lock_lost_total{"))
		series := seriesOf(t, page)
		require.EqualValues(t, 1, series[`clatter_lock_wait_seconds_count{kind="mutex",class="0\"} 1\\r\\n\\x1b\\xff"}`])
		require.EqualValues(t, 21, series[`clatter_lock_wait_seconds_count{kind="mutex",class="other"}`])
	})
}
