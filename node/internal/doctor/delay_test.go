package doctor

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
)

func TestANodeThatMeasuresNoDelayIsNotShownAsZero(t *testing.T) {
	t.Parallel()
	views := healthyExamination().views
	views[0].Delay, views[0].PeerDelays = &node.SchedulingDelay{}, map[string]time.Duration{"c": time.Second}
	views[2].err = errors.New("timeout")
	require.Equal(t, map[string]time.Duration{"a": 0, "c": time.Second}, delaysOf(views))
}

func TestNoFindingBlamesTheDiskOrTheNetworkForALateNode(t *testing.T) {
	t.Parallel()
	for check, change := range map[string]func(*examination){
		"quorum":       func(e *examination) { e.NoQuorum = consensus.ErrNoQuorum },
		"reachability": func(e *examination) { e.NoQuorum, e.views[0].Raft.Leader = consensus.ErrNoQuorum, "a" },
		"redundancy":   func(e *examination) { e.Raft.Tolerates = 0 },
		"lag":          func(e *examination) { e.Raft.Lag = map[string]uint64{"b": 50_000} },
		"standbys":     func(e *examination) { e.Raft.MissingStandbys = []string{"b"} },
		"unreachable":  func(e *examination) { e.views[1].err = errors.New("timeout") },
	} {
		e := healthyExamination()
		change(e)
		const blame = `UDP|disk|network|firewall`
		require.Regexp(t, blame, fmt.Sprint(e.diagnose()), check)

		e.findings, e.Delays = nil, map[string]time.Duration{"b": 700 * time.Millisecond}
		found := fmt.Sprint(e.diagnose())
		require.Regexp(t, check+` [^}]*scheduling delay of b \(700ms\)`, found)
		require.NotRegexp(t, blame, found)
	}
}

func TestALeaderThatSlowsIdleNodesIsAWarning(t *testing.T) {
	t.Parallel()
	for others, want := range map[time.Duration]Severity{0: Warning, 80 * time.Millisecond: Note} {
		e := healthyExamination()
		e.Delays = map[string]time.Duration{"a": 80 * time.Millisecond, "b": others, "c": others}
		found := e.diagnose()
		require.Len(t, found, 1)
		require.Equal(t, want, found[0].Severity)
		require.Contains(t, found[0].Problem, "a is the leader")
	}
}
