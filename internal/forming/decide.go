package forming

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// ErrQuorum reports that the voters that answered are enough to elect a leader.
var ErrQuorum = errors.New("a majority of the voters is running")

// ErrUncertain reports that a node is not accounted for, which an operator can make up for.
var ErrUncertain = errors.New("this may be a partition")

// Wait reports that the group may start after some time, unless the evidence changes.
type Wait struct {
	Left time.Duration
	For  string // what is awaited, as a noun phrase
}

func (w *Wait) Error() string {
	return fmt.Sprintf("waiting %v for %s", w.Left.Truncate(time.Second)+time.Second, w.For)
}

// Start describes a group that may start.
type Start struct {
	// Heir is the node with the newest state, which becomes the only voter of a re-formed group.
	Heir string
	// FromStore says that the store's newest backup is newer than the state of any node.
	FromStore bool
	// Generation is above those of all groups that the evidence tells of.
	Generation uint64
	// Silent describes the listed addresses that the group starts without, for a warning. It is "" if all have answered.
	Silent string
}

// Decide says whether a new group may start, and from which state. With a *Wait it also returns the
// Start that will then apply.
func Decide(e Evidence) (Start, error) {
	voters := slices.DeleteFunc(slices.Clone(e.Nodes), func(r Report) bool { return r.NonVoter })
	if err := e.running(voters); err != nil {
		return Start{}, err
	}
	silent, err := e.unaccounted(voters)
	if err != nil {
		return Start{}, err
	}
	start := e.newest(voters)
	start.Silent = silent
	if wait := e.remaining(voters, silent); wait.Left > 0 {
		return start, &wait
	}
	return start, nil
}

// running returns an error if an earlier group runs, or can run again.
func (e *Evidence) running(voters []Report) error {
	if len(voters) == 0 && len(e.Nodes) > 0 {
		return errors.New("no node can vote")
	}
	up, best := e.processes(), bestSource(voters)
	var newest uint64
	for _, r := range voters {
		newest = max(newest, r.Index)
	}
	for _, r := range voters {
		if r.Veto != "" {
			return fmt.Errorf("%s %s", r.Self.Name, r.Veto)
		}
		// A replica that has missed a change of the voters may count a majority that will never elect it.
		if e.Bootstrap == nil && r.Source == best && r.Index == newest && hasQuorum(r.Voters, up) {
			return ErrQuorum
		}
	}
	if c := e.Claim; c != nil && c.Running != "" {
		return errors.New(c.Running)
	}
	return nil
}

// unaccounted returns an error for a node that may belong to a running group. silent describes the
// listed addresses that do not answer and need not.
//
// A listed address must answer; see Bootstrap.check for the exception. A node that a survivor remembers
// must answer, have said farewell, or have another process at its address. A complete list replaces that,
// because if everything on it answers, no other side of a partition exists. So does the store, if no
// survivor has a state: the group then starts exactly as a new cluster would. An operator's word
// replaces both conditions. An empty list is never complete, since it lacks even the nodes that ask.
func (e *Evidence) unaccounted(voters []Report) (silent string, err error) {
	list := e.list(voters)
	if e.Bootstrap != nil {
		return e.Bootstrap.check(list, voters)
	}
	answers := e.addresses()
	if slices.ContainsFunc(voters, func(r Report) bool {
		return len(r.Confirmed) > 0 && !slices.ContainsFunc(r.Confirmed, func(addr string) bool { return !answers[addr] })
	}) {
		return "", nil
	}
	complete := list.size > 0 && !slices.ContainsFunc(voters, func(r Report) bool { return !r.Complete })
	hasState := slices.ContainsFunc(voters, func(r Report) bool { return r.Source == FromReplica && !r.Unseeded })
	arbitrated := e.Claim != nil && e.Claim.Generation > 0 && !hasState
	if name := e.missingMember(voters); name != "" && !complete && !arbitrated {
		return "", fmt.Errorf("%w: %s may still be running, since no other process answers at its address", ErrUncertain, name)
	}
	if len(list.silent) > 0 {
		return "", fmt.Errorf("%w: no node that answers advertises %s, which Join lists", ErrUncertain, list.silent[0])
	}
	return "", nil
}

// missingMember returns the name of a process that a node remembers, and that is not known to have ended.
func (e *Evidence) missingMember(voters []Report) string {
	var remembered []Process
	best := bestSource(voters)
	for _, r := range voters {
		remembered = append(remembered, r.Known...)
		if r.Source == best {
			remembered = append(remembered, r.Members...)
		}
	}
	up, answers, accounted := e.processes(), e.addresses(), map[uint64]bool{}
	for _, p := range remembered {
		accounted[p.ID] = accounted[p.ID] || up[p.ID] || p.Left || answers[p.Addr]
	}
	if i := slices.IndexFunc(remembered, func(p Process) bool { return !accounted[p.ID] }); i >= 0 {
		return remembered[i].Name
	}
	return ""
}

// remaining returns the longest of the waits that apply.
func (e *Evidence) remaining(voters []Report, silent string) Wait {
	lease, quiet := e.Lease, e.Waited
	for _, r := range voters {
		lease = max(lease, r.Lease)
		if r.Leaderless > 0 { // it may have had a leader between two censuses
			quiet = min(quiet, r.Leaderless)
		}
	}
	waits := []Wait{{}}
	switch b := e.Bootstrap; {
	case b != nil && silent != "" && !b.Durable:
		waits = append(waits, Wait{max(lease, b.CallWindow) - e.Waited, silent})
	case b != nil && (!b.Durable || b.Multicast):
		waits = append(waits, Wait{b.CallWindow - e.Waited, "calls from nodes that Join does not list"})
	case b == nil && len(voters) > 0:
		waits = append(waits, Wait{lease - quiet, "the leases of the lost voters to expire"})
	}
	if c := e.Claim; c != nil && c.Held {
		waits = append(waits, Wait{
			max(ClaimSilence, c.Overrun()+max(lease, c.Lease)) - c.Silent,
			"the previous cluster, which left no final backup, to stay silent until its leases have expired",
		})
	}
	return slices.MaxFunc(waits, func(a, b Wait) int { return cmp.Compare(a.Left, b.Left) })
}

// newest chooses the state and the generation.
func (e *Evidence) newest(voters []Report) (s Start) {
	var heir Report
	for i, r := range voters {
		if i == 0 || cmp.Or(cmp.Compare(r.Index, heir.Index), cmp.Compare(heir.Self.Name, r.Self.Name)) > 0 {
			heir = r
		}
		s.Generation = max(s.Generation, r.Generation)
	}
	if c := e.Claim; c != nil {
		s.Generation, s.FromStore = max(s.Generation, c.Generation), c.Index > heir.Index
	}
	s.Heir = heir.Self.Name
	s.Generation++
	return s
}

func (e *Evidence) processes() map[uint64]bool {
	up := map[uint64]bool{}
	for _, r := range e.Nodes {
		up[r.Self.ID] = true
	}
	return up
}

func (e *Evidence) addresses() map[string]bool {
	answers := map[string]bool{}
	for _, r := range e.Nodes {
		answers[r.Self.Addr] = true
	}
	return answers
}

func bestSource(voters []Report) (best Source) {
	for _, r := range voters {
		best = max(best, r.Source)
	}
	return best
}

func hasQuorum(sets [][]uint64, up map[uint64]bool) bool {
	for _, voters := range sets {
		running := 0
		for _, id := range voters {
			if up[id] {
				running++
			}
		}
		if running <= len(voters)/2 {
			return false
		}
	}
	return true
}
