package node

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/telemetry/recorder"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node/internal/prom"
)

// Dashboards and alerts are made of these names: a change of the file is a break.
func TestTheNamesOfMetricsAreKept(t *testing.T) {
	r := Report{
		Cluster: "shop", Node: "a", Addr: "10.0.0.1:7946",
		Raft:    Status{Leader: "a", Term: 3, Voters: []string{"a", "b", "c"}, Standbys: []string{"d"}, Tolerates: 1, Applied: 123_456_789, Lag: map[string]uint64{"c": 7, "b": 0}, ClusterVersion: 1, BuildLevel: 2, BuildLevels: map[string]int{"a": 2, "b": 2, "c": 1}},
		Members: Excerpt[membership.Member]{First: []membership.Member{{State: membership.StateAlive}, {State: membership.StateAlive}, {State: membership.StateFailed}}},
		State: &State{
			Clock: 90 * time.Minute,
			Elections: Excerpt[election.Info]{First: []election.Info{
				{Name: "shard/1", Free: 2 * time.Second}, {Name: "shard/2", Free: 40 * time.Second}, {Name: "shard/3"}, {Name: "cron"},
			}},
			Sessions: Excerpt[session.Info]{Total: 4},
			Limits:   []LimitUsage{{Name: LimitKeys, Max: 1_000_000, Used: 12, Hard: true}, {Name: LimitHistoryChanges, Max: 10_000, Used: 10_000}},
			Queues: Excerpt[QueueReport]{First: []QueueReport{
				{Name: "thumbs", Ready: 5, Running: 2, Dead: 1, Succeeded: 1_000_000, Failed: 1, Oldest: 1500 * time.Millisecond},
				{Name: "a \"b\" \\ c\nd", Paused: true},
			}},
		},
	}
	h := Histogram{Counts: [15]uint64{0: 1, 9: 2, 14: 1}, Sum: 3606.5}
	a := Activity{
		Locks: []LockActivity{
			{Kind: "election", Class: "cron", Wait: h, Oldest: time.Hour},
			{Kind: "mutex", Class: "orders", Hold: h, Held: 2, Oldest: 2500 * time.Millisecond, Failed: LockFailures{1, 2, 3, 4}, Lost: 5},
		},
		Calls:         []CallActivity{{Op: "renew", Took: h}},
		Queues:        []QueueActivity{{Queue: "thumbs", Run: h, CarryDropped: 6}},
		LeaderChanges: 2, Leaderless: 1500 * time.Millisecond,
	}
	const path = "testdata/metrics.txt"
	got := metricsText(metricsOf(&r, &a, &prom.QueueCounters{}, recorder.New(nil).Class))
	if flag.Lookup("update").Value.String() == "true" {
		require.NoError(t, os.WriteFile(path, got, 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got))
}

func TestAlertsAreOfMetricsThatThereAre(t *testing.T) {
	series := map[string]bool{}
	for _, m := range DescribeMetrics() {
		series[m.Name] = true
		for _, suffix := range []string{"_bucket", "_sum", "_count"} {
			series[m.Name+suffix] = m.Type == MetricHistogram
		}
	}
	for _, path := range []string{
		"alerts.yml", "grafana.json", "../docs/reference/metrics.md", "../docs/operate/security.md",
		"../docs/runbooks/failed-node.md", "../docs/runbooks/locks.md", "../docs/runbooks/slow-hosts.md",
	} {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		named := regexp.MustCompile(`clatter_[a-z_]+`).FindAllString(string(text), -1)
		require.NotEmpty(t, named, path)
		for _, name := range named {
			require.True(t, series[name], "%s names %s, which does not exist", path, name)
		}
	}
}

func TestTheManualListsEveryMetricAndAlert(t *testing.T) {
	manual, err := os.ReadFile("../docs/reference/metrics.md")
	require.NoError(t, err)
	for _, m := range DescribeMetrics() {
		require.Contains(t, string(manual), "`"+strings.TrimPrefix(m.Name, "clatter_")+"`")
	}
	runbooks, err := os.ReadFile("../docs/runbooks/README.md")
	require.NoError(t, err)
	rules, err := os.ReadFile("alerts.yml")
	require.NoError(t, err)
	alerts := regexp.MustCompile(`alert: Clatter(\w+)`).FindAllStringSubmatch(string(rules), -1)
	require.NotEmpty(t, alerts)
	for _, alert := range alerts {
		require.Contains(t, string(runbooks), "`"+alert[1]+"`")
	}
}
