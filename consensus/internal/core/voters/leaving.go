package voters

import (
	"fmt"
	"slices"
	"time"
)

// pendingWait is how long a leaving voter waits for a node that is not yet known to be eligible.
const pendingWait = 5 * time.Second

// Verdict tells a leaving node whether it may stop.
type Verdict uint8

// The verdicts.
const (
	HandingOver Verdict = iota // its vote is being handed over or removed
	Finishing                  // nothing is lost if it stops, but it should wait
	Released                   // it has no vote
	Kept                       // it keeps its vote, and a quorum remains without it
	KeptQuorum                 // it keeps its vote, and the quorum goes with it
)

// Depart returns the verdict for the leaving node with this raft id. It is asked after Next.
func (p *Pilot) Depart(v *View, id uint64) Verdict {
	voters := v.voters()
	i := slices.IndexFunc(voters, func(s Seat) bool { return s.ID == id })
	switch {
	case i < 0 && v.Busy: // a voter counts until the joint configuration has ended
		if slices.ContainsFunc(v.Seats, func(s Seat) bool { return s.ID == id }) {
			return HandingOver
		}
		return Finishing
	case i < 0:
		if slices.ContainsFunc(p.vacated(v), func(s Seat) bool { return s.ID == id }) {
			return Finishing
		}
		return Released
	case p.movable(v, &voters[i]):
		return HandingOver
	// The changes for other leaving nodes may need this vote.
	case v.Busy || len(p.vacated(v)) > 0 || slices.ContainsFunc(voters, func(s Seat) bool { return p.movable(v, &s) }):
		return Finishing
	case v.needed(id):
		return Finishing
	}
	voters[i].Active = false
	if met(voters) {
		return Kept
	}
	return KeptQuorum
}

// needed reports whether other leaving nodes still depend on a voter that keeps its vote.
func (v *View) needed(id uint64) bool {
	voters := v.voters()
	if !met(voters) {
		return false
	}
	// The leader goes last: a new one would not know which voters were told to stop.
	if id == v.Self && slices.ContainsFunc(voters, func(s Seat) bool {
		_, leaves := v.leaving(&s)
		return s.ID != id && s.Active && leaves
	}) {
		return true
	}
	// Nodes that are draining need the quorum to hand back their tasks and locks.
	staying := v.where(func(s *Seat) bool { return s.Voter && v.staying(*s) })
	return len(staying) <= len(voters)/2 && slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.Alive && n.Leaving && !n.Drained })
}

// leaving returns the node of a seat if it is leaving.
func (v *View) leaving(s *Seat) (Node, bool) {
	n, known := v.node(s.ID)
	return n, known && n.Leaving
}

// permanent reports whether the node of a seat is leaving and will not come back with its log.
func (v *View) permanent(s *Seat) bool {
	n, leaves := v.leaving(s)
	return leaves && (n.Permanent || !s.Durable)
}

// staying reports whether a voter answers, and is neither leaving nor has left.
func (v *View) staying(s Seat) bool {
	n, known := v.node(s.ID)
	return s.Active && known && !n.Leaving
}

// movable reports whether s is a leaving voter whose vote can be handed over or removed.
func (p *Pilot) movable(v *View, s *Seat) bool {
	_, leaves := v.leaving(s)
	return leaves && s.Active && met(v.voters()) && (p.successor(v) || v.expendable(s) || p.surplus(v))
}

// surplus reports whether there are more voters than the target, and one of them stays.
func (p *Pilot) surplus(v *View) bool {
	voters := v.voters()
	return len(voters) > p.set.Voters && slices.ContainsFunc(voters, v.staying)
}

// expendable reports whether a leaving voter loses its vote even without a successor. One that is
// expected back does so only in a set of even size: the smaller set tolerates as many failures,
// and every majority of the larger one contains a majority of it.
func (v *View) expendable(s *Seat) bool {
	voters := v.voters()
	if v.permanent(s) {
		return len(voters) > 1
	}
	_, leaves := v.leaving(s)
	return leaves && len(voters)%2 == 0 && slices.ContainsFunc(voters, v.staying)
}

// successor reports whether a member that stays could take a vote, at once or after catching up.
func (p *Pilot) successor(v *View) bool {
	patient := p.departing >= 0 && v.Now-p.departing < pendingWait
	// In a rollout the successor may not have arrived yet, so for a short time one that is on its way counts.
	return (patient && v.Joining) || slices.ContainsFunc(v.Nodes, func(n Node) bool {
		if !v.eligible(&n) {
			return false
		}
		if i := slices.IndexFunc(v.Seats, func(s Seat) bool { return s.ID == n.ID }); i >= 0 {
			return !v.Seats[i].Voter && !p.stalled(v, &v.Seats[i], p.set.ReplaceAfter)
		}
		return p.admissible(v, &n) || (patient && !n.Unreachable)
	})
}

// vacated returns the learners that have drained and give up their slots. When the whole cluster
// stops they keep them, and with them their logs, for the next start.
func (p *Pilot) vacated(v *View) []Seat {
	if !slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.Drained }) || !met(v.voters()) {
		return nil
	}
	continues := slices.ContainsFunc(v.voters(), v.staying) || p.successor(v)
	return v.where(func(s *Seat) bool {
		n, leaves := v.leaving(s)
		return !s.Voter && leaves && n.Drained && (continues || v.permanent(s))
	})
}

// release takes the vote of a leaving voter that has no successor, if it is expendable.
func (p *Pilot) release(v *View) Step {
	if p.departing < 0 {
		return Step{}
	}
	awaited := p.successor(v)
	outs := v.where(func(s *Seat) bool {
		n, _ := v.leaving(s)
		return s.Voter && v.expendable(s) && (!awaited || n.Urgent)
	})
	if len(outs) == 0 {
		return Step{}
	}
	// The leader goes last, because dropping it needs a transfer of leadership first.
	out := slices.MinFunc(outs, func(a, b Seat) int { return side(a.ID == v.Self) - side(b.ID == v.Self) })
	why := fmt.Sprintf("%s is leaving and no member can replace it", out.Name)
	if met(without(v.voters(), out.ID)) {
		return p.drop(v, out, why)
	}
	// The rest has no quorum while it includes voters that are down, so those go first.
	for _, s := range v.voters() {
		n, known := v.node(s.ID)
		silent := p.seats[s.ID].silent
		// A missed heartbeat is not enough to lose a vote: gossip must agree, or the silence must last.
		if !s.Active && (!known || !n.Alive || n.Leaving || (silent >= 0 && v.Now-silent >= supplanted)) {
			return p.drop(v, s, fmt.Sprintf("%s, and %s is down", why, s.Name))
		}
	}
	return Step{Why: why + noQuorum}
}

// drop makes a voter a learner without promoting another one.
func (p *Pilot) drop(v *View, out Seat, why string) Step {
	old := v.voters()
	rest := without(old, out.ID)
	switch {
	case !safe(old, rest):
		return Step{Why: why + noQuorum}
	case out.ID == v.Self:
		return p.transfer(v, rest, why)
	}
	return Step{Kind: Swap, Out: out.ID, Why: fmt.Sprintf("%s: %s stops voting", why, out.Name)}
}

// stepDown moves the leadership off a leaving leader, whatever becomes of its vote.
func (p *Pilot) stepDown(v *View) Step {
	if n, known := v.node(v.Self); known && n.Leaving {
		rest := slices.DeleteFunc(v.voters(), func(s Seat) bool { return !v.staying(s) })
		if s := p.transfer(v, rest, n.Name+" is leaving"); s.Kind == Transfer {
			return s
		}
	}
	return Step{}
}

func without(seats []Seat, id uint64) []Seat {
	return slices.DeleteFunc(slices.Clone(seats), func(s Seat) bool { return s.ID == id })
}
