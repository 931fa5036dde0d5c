package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lag"
)

// delayAction is the advice of every finding whose likely cause is scheduling delay.
const delayAction = "Run fewer goroutines or workers that compute there, or raise the CPU limit. " +
	"Otherwise use longer leases, or set NonVoter on nodes that compute."

// CheckDelay is the Check of the findings about scheduling delay.
const CheckDelay = "scheduling_delay"

// slowLeader is the delay at which a leader makes the writes of an idle node take about 200 ms.
const slowLeader = 50 * time.Millisecond

// delaysOf returns the scheduling delay of each node that has reported one, which may be 0. For a node
// that is too late to answer this command, it takes what that node has told the leader.
func delaysOf(views []*nodeView) map[string]time.Duration {
	delays := map[string]time.Duration{}
	for _, v := range views {
		if v.Delay != nil {
			delays[v.name] = v.Delay.Typical
		} else if v.silent() {
			for _, witness := range views {
				if d := witness.PeerDelays[v.name]; d >= lag.Noticeable {
					delays[v.name] = max(delays[v.name], d)
				}
			}
		}
	}
	return delays
}

// late reports whether scheduling delay is a likely reason why the node is slow or silent.
func (e *examination) late(name string) bool { return e.Delays[name] >= lag.Noticeable }

// lateVoters returns the voters, including the leader, that are late.
func (e *examination) lateVoters() []string {
	return e.Names(func(m Member) bool { return m.Votes() && e.late(m.Name) })
}

// unlessLate returns advice about disks or the network, unless one of the nodes or the leader is late.
func (e *examination) unlessLate(advice string, names ...string) string {
	late := e.Names(func(m Member) bool { return e.late(m.Name) && (m.Role == RoleLeader || slices.Contains(names, m.Name)) })
	if len(late) == 0 {
		return advice
	}
	return e.delayAdvice(late)
}

func (e *examination) delayAdvice(late []string) string {
	return fmt.Sprintf("The likely cause is the scheduling delay of %s. %s", e.withDelays(late), delayAction)
}

// withDelays lists nodes as "a (300ms), b (20ms)", the longest delay first.
func (e *examination) withDelays(names []string) string {
	names = slices.Clone(names)
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(e.Delays[b], e.Delays[a]) })
	for i, name := range names {
		names[i] = fmt.Sprintf("%s (%s)", name, display.Duration(e.Delays[name]))
	}
	return someNames(names)
}

// checkDelays warns of a delay that threatens leases, and of a leader that holds up idle nodes. Any
// other delay is normal on a host that is fully used, and is worth a note where it slows other nodes too.
func (e *examination) checkDelays() {
	harmful := e.Names(func(m Member) bool {
		return e.Delays[m.Name] >= lag.Harmful || (m.Role == RoleLeader && e.slowsIdleNodes(m.Name))
	})
	mild := e.Names(func(m Member) bool {
		return !slices.Contains(harmful, m.Name) && (e.late(m.Name) || (m.Votes() && e.Delays[m.Name] > 0))
	})
	const problem = "Goroutines wait for a processor: there is a scheduling delay on %s. %s"
	if len(harmful) > 0 {
		e.report(Warning, CheckDelay, delayAction, problem, e.withDelays(harmful), e.delayEffect(harmful)+" Leases of 10s are lost from a delay of about 1s.")
	}
	if len(mild) > 0 {
		e.report(Note, CheckDelay, "This is normal on a host that is fully used. For faster calls, "+strings.ToLower(delayAction[:1])+delayAction[1:],
			problem, e.withDelays(mild), e.delayEffect(mild))
	}
}

func (e *examination) slowsIdleNodes(leader string) bool {
	return e.Delays[leader] >= slowLeader && slices.Contains(slices.Collect(maps.Values(e.Delays)), 0)
}

func (e *examination) delayEffect(names []string) string {
	switch {
	case slices.Contains(names, e.Raft.Leader):
		return e.Raft.Leader + " is the leader, so the calls of all nodes take several times as long."
	case slices.ContainsFunc(e.Members, func(m Member) bool { return m.Votes() && slices.Contains(names, m.Name) }):
		return "Calls there take several times as long, and so do all calls if a majority of the voters is late."
	}
	return "Calls there take several times as long."
}
