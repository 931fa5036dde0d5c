package node

import (
	"flag"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/membership"
)

// Dashboards and alerts are made of these names: a change of the file is a break.
func TestTheNamesOfMetricsAreKept(t *testing.T) {
	r := Report{
		Cluster: "shop", Node: "a", Addr: "10.0.0.1:7946",
		Raft:    Status{Leader: "a", Term: 3, Voters: []string{"a", "b", "c"}, Standbys: []string{"d"}, Tolerates: 1, Applied: 123_456_789, Lag: map[string]uint64{"c": 7, "b": 0}, ClusterVersion: 1, BuildLevel: 2, BuildLevels: map[string]int{"a": 2, "b": 2, "c": 1}},
		Members: Excerpt[membership.Member]{First: []membership.Member{{State: membership.StateAlive}, {State: membership.StateAlive}, {State: membership.StateFailed}}},
		State: &State{
			Clock:    90 * time.Minute,
			Sessions: Excerpt[session.Info]{Total: 4},
			Limits:   []LimitUsage{{Name: LimitKeys, Max: 1_000_000, Used: 12, Hard: true}, {Name: LimitHistoryChanges, Max: 10_000, Used: 10_000}},
			Queues: Excerpt[QueueReport]{First: []QueueReport{
				{Name: "thumbs", Ready: 5, Running: 2, Dead: 1, Succeeded: 1_000_000, Failed: 1, Oldest: 1500 * time.Millisecond},
				{Name: "a \"b\" \\ c\nd", Paused: true},
			}},
		},
	}
	const path = "testdata/metrics.txt"
	got := r.metrics()
	if flag.Lookup("update").Value.String() == "true" {
		require.NoError(t, os.WriteFile(path, got, 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got))
}

func TestAlertsAreOfMetricsThatThereAre(t *testing.T) {
	text, err := os.ReadFile("../docs/operations.md")
	require.NoError(t, err)
	metrics, err := os.ReadFile("testdata/metrics.txt")
	require.NoError(t, err)
	named := regexp.MustCompile(`clatter_[a-z_]+`).FindAllString(string(text), -1)
	require.NotEmpty(t, named)
	for _, name := range named {
		require.Contains(t, string(metrics), "\n# TYPE "+name+" ", name)
	}
}
