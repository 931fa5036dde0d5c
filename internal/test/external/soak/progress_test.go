package soak

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

func TestEachFeatureIsStalledUntilANewCallSucceeds(t *testing.T) {
	t.Parallel()
	procs, since := []string{"n0.1"}, at(0)-1
	var working script
	for _, kind := range slices.Concat(inEveryProcess, inEveryHomeProcess, inSomeProcess) {
		working = append(working, event.Event{Kind: kind})
	}
	for shard := range event.Shards {
		working = append(working, event.Event{Kind: event.Checkpoint, Key: strconv.Itoa(shard)})
	}
	require.Empty(t, working.history().Stalled(procs, since))
	require.Len(t, working.history().Stalled(append(procs, "far.1"), since), len(inEveryProcess))
	for i := range working {
		for _, e := range []event.Event{{Result: event.Unknown}, {Start: since - 1, End: time.Hour}, {Proc: "n1.1"}} {
			s := slices.Clone(working)
			e.Kind, e.Key = s[i].Kind, s[i].Key
			s[i] = e
			stalled := s.history().Stalled(procs, since)
			require.Len(t, stalled, 1, "%v", e)
			require.Contains(t, stalled[0], e.Kind)
		}
	}
}

func TestACopyLagsUntilItHasEveryEarlierChange(t *testing.T) {
	t.Parallel()
	procs, since := []string{"n0.1"}, at(6)
	current := script{
		0:  {Kind: event.Put, N: 9},
		1:  {Kind: event.Transfer, Key: event.Home, N: 5},
		2:  {Kind: event.Transfer, Key: event.Far, N: 3},
		3:  {Kind: event.Register, ID: "n1.1", Proc: "n1.1"},
		4:  {Kind: event.Register, ID: "failed", Result: event.Unknown, Err: "no answer"},
		5:  {Kind: event.Deregister, ID: "closed"},
		6:  {Kind: event.Deregister, ID: "just closed"},
		7:  {Kind: event.Transfer, Key: event.Home, N: 6},
		8:  {Kind: event.Change, N: 9},
		9:  {Kind: event.View, N: 5},
		10: {Kind: event.Mirror, N: 3},
		11: {Kind: event.Lookup, List: []string{"n0.1", "just closed"}},
	}
	require.Empty(t, current.history().Lagging(procs, since))
	for i, v := range []violation{
		{"change", func(s script) { s[8].N-- }},
		{"view", func(s script) { s[9].N-- }},
		{"mirror", func(s script) { s[10].N-- }},
		{"lookup", func(s script) { s[11].Start = at(0) }},
		{"lookup", func(s script) { s[11].List = nil }},
		{"lookup", func(s script) { s[11].List = []string{"n0.1", "n1.1"} }},
		{"lookup", func(s script) { s[11].List = []string{"n0.1", "failed"} }},
		{"lookup", func(s script) { s[11].List = []string{"n0.1", "closed"} }},
	} {
		s := slices.Clone(current)
		v.plant(s)
		require.Equal(t, []string{v.want + " in n0.1"}, s.history().Lagging(procs, since), "violation %d", i)
	}
}

func TestAClusterIsDegradedUntilAllNodesReportItWhole(t *testing.T) {
	t.Parallel()
	whole := event.NodeStatus{Leader: "n0", Voters: 3, Standbys: 2, Tolerates: 1}
	degraded := func(other event.NodeStatus, since time.Duration) []string {
		s := script{{Kind: event.Status, Status: &whole}, {Kind: event.Status, Proc: "n1.1", Status: &other}}
		return s.history().Degraded([]string{"n0.1", "n1.1", "far.1"}, since, 2)
	}
	require.Empty(t, degraded(whole, 0))
	require.Len(t, degraded(whole, time.Hour), 2)
	for _, s := range []event.NodeStatus{
		{Leader: "n1", Voters: 3, Standbys: 2, Tolerates: 1},
		{Leader: "n0", Voters: 4, Standbys: 2, Tolerates: 1},
		{Leader: "n0", Voters: 3, Standbys: 1, Tolerates: 1},
		{Leader: "n0", Voters: 3, Standbys: 2},
		{Leader: "n0", Voters: 3, Standbys: 2, Tolerates: 1, Superseded: 1},
	} {
		require.Len(t, degraded(s, 0), 1, "%+v", s)
	}
}
