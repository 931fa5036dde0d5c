package voters

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// How a dead voter is replaced, with a, b and c as voters and d as standby:
//
//	 0 s   c dies. Two of three go on, and the next failure would be one too many
//	30 s   swap: d votes, c follows the log; both in one change
//	31 s   remove: c has no seat any more, and its id never gets one again
//	37 s   add: e follows the log, as the next standby
//
// Each line is one step of Next, and is begun when the one before is applied. The scripts in
// testdata play this and other cases.

// shrink demotes a voter while there are more than the target: first those that are down, then
// those that are leaving. One at a time will do: four voters survive as many failures as three.
func (p *Pilot) shrink(v *View) Step {
	old := v.voters()
	if len(old) <= p.set.Voters {
		return Step{}
	}
	// The leader is demoted only if it is to go anyway, and after the others that are.
	order := func(s Seat) int {
		why, _ := p.gone(v, &s)
		goes := why != "" || s.ID == p.yielding
		return 2*side(!goes) + side(s.ID == v.Self)
	}
	out := slices.MinFunc(old, func(a, b Seat) int {
		return cmp.Or(side(a.Active || a.ID == v.Self)-side(b.Active || b.ID == v.Self), order(a)-order(b),
			cmp.Compare(zoned(old, b.Zone), zoned(old, a.Zone)), cmp.Compare(b.ID, a.ID))
	})
	return p.drop(v, out, fmt.Sprintf("%d voters, and the target is %d", len(old), p.set.Voters))
}

// replace gives the seat of a voter that is gone to a standby. Of several it takes the one that is
// gone for certain before one that may come back, and the leader last: it needs a voter that stays
// to hand the leadership to.
func (p *Pilot) replace(v *View) Step {
	voters := v.voters()
	var out Seat
	var why string
	worst := 0
	for _, s := range voters {
		reason, rank := p.gone(v, &s)
		rank = 4*rank + 2*side(s.ID == v.Self) + side(!v.permanent(&s))
		if reason != "" && (why == "" || rank < worst) {
			out, why, worst = s, reason, rank
		}
	}
	if why == "" {
		return Step{}
	}
	return p.swap(v, out, why)
}

// swap puts the best standby in the place of out.
func (p *Pilot) swap(v *View, out Seat, why string) Step {
	return p.exchange(v, out, p.standbys(v), why)
}

// exchange puts the best of those who are ready in the place of out.
//
// One joint change does both. To remove first would leave two voters, who lose their
// quorum with the next failure; to add first would make four, of whom three are needed
// and one is dead.
func (p *Pilot) exchange(v *View, out Seat, ready []Seat, why string) Step {
	old := v.voters()
	rest := without(old, out.ID)
	for len(ready) > 0 {
		var in Seat
		in, ready = pick(ready, rest, out.Name)
		switch {
		case has(rest, in.Name):
			continue // its name votes under an id that is to go first
		case !safe(old, append(slices.Clone(rest), in)):
			return Step{Why: why + noQuorum}
		// A sole voter has nobody to hand the leadership to until its successor votes beside it.
		case len(rest) == 0:
			p.yielding = out.ID
			return Step{Kind: Promote, In: []uint64{in.ID}, Why: fmt.Sprintf("%s: %s becomes a voter", why, in.Name)}
		case out.ID == v.Self:
			return p.transfer(v, rest, why)
		}
		return Step{Kind: Swap, In: []uint64{in.ID}, Out: out.ID, Why: fmt.Sprintf("%s: %s becomes a voter", why, in.Name)}
	}
	return Step{Why: why + ": there is no standby (start another node that can vote, and keep Standbys above 0)"}
}

// handingOn reports whether the leadership is on its way to another voter.
func (p *Pilot) handingOn(v *View) bool {
	return p.handed != 0 && v.Now-p.handed < p.set.TransferTimeout
}

// transfer hands the leadership on before the leader's own seat is given away: a
// leader that is demoted leaves the group without one for an election timeout.
func (p *Pilot) transfer(v *View, rest []Seat, why string) Step {
	if p.handingOn(v) {
		return Step{Soon: true, Why: why + ": the leadership is being transferred"}
	}
	// One that has nearly all of the log, because the office stands still until it has the rest.
	// A leader that leaves for good may hand over to a voter that leaves and is expected back.
	permanent := slices.ContainsFunc(v.Seats, func(s Seat) bool { return s.ID == v.Self && v.permanent(&s) })
	rest = slices.DeleteFunc(slices.Clone(rest), func(s Seat) bool {
		reason, _ := p.gone(v, &s)
		return reason != "" && (!permanent || v.permanent(&s)) || p.seats[s.ID].caught < 2
	})
	if len(rest) == 0 {
		return Step{Why: why + ": no other voter can lead (wait until one has caught up)"}
	}
	to := slices.MaxFunc(rest, func(a, b Seat) int {
		return cmp.Or(side(v.staying(a))-side(v.staying(b)), side(b.SlowerDisk)-side(a.SlowerDisk), cmp.Compare(a.Match, b.Match), cmp.Compare(b.ID, a.ID))
	})
	p.handed = max(v.Now, 1) // 0 says that it never was
	return Step{Kind: Transfer, In: []uint64{to.ID}, Why: why + ": the leadership is transferred first"}
}

// grow adds voters up to the target, an odd number at a time: a group of two loses its
// quorum with either of them (raft's doc.go, "membership changes").
func (p *Pilot) grow(v *View) Step {
	old := v.voters()
	if len(old) >= p.set.Voters {
		return Step{}
	}
	next, ready := slices.Clone(old), p.standbys(v)
	var in []uint64
	for len(ready) > 0 && len(next) < p.set.Voters {
		var s Seat
		if s, ready = pick(ready, next, ""); has(next, s.Name) {
			continue
		}
		next, in = append(next, s), append(in, s.ID)
	}
	if len(next)%2 == 0 && len(in) > 0 {
		next, in = next[:len(next)-1], in[:len(in)-1]
	}
	why := fmt.Sprintf("%d of %d voters", len(old), p.set.Voters)
	switch {
	case len(in) == 0:
		return Step{Why: why + ": too few standbys for an odd number (start more nodes that can vote)"}
	case !safe(old, next):
		return Step{Why: why + noQuorum}
	}
	return Step{Kind: Promote, In: in, Why: fmt.Sprintf("%s: %d more", why, len(in))}
}

// prune removes learners that are of no use any more. While a voter is to be replaced the
// living ones stay. A learner has no vote, so no quorum is looked at.
func (p *Pilot) prune(v *View) Step {
	if out := p.vacated(v); len(out) > 0 {
		return Step{Kind: Remove, Out: out[0].ID, Why: out[0].Name + " is leaving"}
	}
	var live []Seat
	for _, s := range v.where(func(s *Seat) bool { return !s.Voter }) {
		why, rank := p.gone(v, &s)
		if why != "" && rank < 2 {
			return Step{Kind: Remove, Out: s.ID, Why: why}
		}
		if p.ready(v, &s) {
			live = append(live, s)
		}
	}
	if len(live) <= p.want(v) {
		return Step{}
	}
	// The one whose zone has most of them; who was demoted knows it by now, since it is ready.
	slices.SortFunc(live, func(a, b Seat) int {
		return cmp.Or(cmp.Compare(zoned(v.Seats, b.Zone), zoned(v.Seats, a.Zone)), cmp.Compare(b.ID, a.ID))
	})
	return Step{Kind: Remove, Out: live[0].ID, Why: fmt.Sprintf("%d standbys, and the target is %d", len(live), p.want(v))}
}

// want is the number of learners wished for: the standbys, one for each vote that is
// missing, and as many at least as voters are lost, or there would be nobody to put in
// their place.
func (p *Pilot) want(v *View) int {
	voters := v.voters()
	n := p.set.Standbys + max(0, p.set.Voters-len(voters))
	lost := 0
	for i := range voters {
		if why, _ := p.gone(v, &voters[i]); why != "" {
			lost++
		}
	}
	return max(n, lost)
}

// invite gives a newcomer a seat as a learner. Learners that are dead, out of the leader's reach, or
// that never get the state, do not count: they would keep others away and never be ready.
func (p *Pilot) invite(v *View) Step {
	have, silence := 0, p.set.ReplaceAfter
	if p.departing >= 0 { // a leaving voter has only seconds
		silence = min(silence, supplanted)
	}
	for _, s := range v.where(func(s *Seat) bool { return !s.Voter }) {
		n, known := v.node(s.ID)
		if !p.stalled(v, &s, silence) && (!known || !n.Leaving && !n.NonVoter) {
			have++
		}
	}
	if have >= p.want(v) {
		return Step{}
	}
	var some []Node
	for _, n := range v.Nodes {
		if p.welcome(v, &n) {
			some = append(some, n)
		}
	}
	if len(some) == 0 {
		return Step{}
	}
	n := slices.MinFunc(some, func(a, b Node) int {
		return cmp.Or(cmp.Compare(zoned(v.Seats, a.Zone), zoned(v.Seats, b.Zone)), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return Step{Kind: Add, Node: n, Why: fmt.Sprintf("%d of %d standbys: %s becomes a standby", have, p.want(v), n.Name)}
}

// stalled reports whether a learner is dead, has been silent for so long, or never gets the state.
func (p *Pilot) stalled(v *View, s *Seat, silence time.Duration) bool {
	r := p.seats[s.ID]
	return r.dead >= 0 || r.silent >= 0 && v.Now-r.silent >= silence || r.empty >= 0 && v.Now-r.empty >= arrival*p.set.ReplaceAfter
}

// welcome reports whether a node may become a learner at this moment.
func (p *Pilot) welcome(v *View, n *Node) bool {
	need := settle
	if p.hurry(v) {
		need = settleSoon
	}
	return v.Now-p.sights[n.ID] >= need && p.admissible(v, n)
}

// admissible reports whether a node may become a learner once it has settled. One under a name that
// has a seat is a copy of a living node, unless that seat is to go.
func (p *Pilot) admissible(v *View, n *Node) bool {
	if !v.eligible(n) || n.Spoken || n.Hidden || n.ID == 0 {
		return false
	}
	for i := range v.Seats {
		s := &v.Seats[i]
		if s.ID == n.ID {
			return false
		}
		if s.Name != n.Name {
			continue
		}
		if why, _ := p.gone(v, s); why == "" {
			return false
		}
	}
	return true
}

// hurry reports whether the group lacks a voter or will, or may lack a second copy of its state.
func (p *Pilot) hurry(v *View) bool {
	voters := v.voters()
	return len(voters) < p.set.Voters || v.SoleVoterInMemory() || slices.ContainsFunc(voters, func(s Seat) bool {
		why, _ := p.gone(v, &s)
		return why != "" || !s.Active
	})
}

// even swaps a voter of a crowded zone for a standby of an empty one, so that the loss
// of a zone costs as few voters as possible. Only a healthy group has time for that.
func (p *Pilot) even(v *View) Step {
	voters := v.voters()
	if v.Now-p.spread < spreadEvery || slices.ContainsFunc(voters, func(s Seat) bool { return !s.Active }) {
		return Step{}
	}
	for _, in := range p.standbys(v) {
		// Two more than the other zone has. With one more the swap would only change sides, and the
		// next look would change them back.
		outs := slices.DeleteFunc(slices.Clone(voters), func(s Seat) bool { return zoned(voters, s.Zone) < zoned(voters, in.Zone)+2 })
		// A standby that names no zone may stand in the very one that is crowded.
		if len(outs) == 0 || in.Zone == "" {
			continue
		}
		out := slices.MinFunc(outs, func(a, b Seat) int {
			return cmp.Or(-cmp.Compare(zoned(voters, a.Zone), zoned(voters, b.Zone)), side(a.ID == v.Self)-side(b.ID == v.Self), cmp.Compare(a.ID, b.ID))
		})
		s := p.swap(v, out, fmt.Sprintf("zone %q has %d voters", out.Zone, zoned(voters, out.Zone)))
		if s.Kind == Swap {
			p.spread = v.Now
		}
		return s
	}
	return Step{}
}

// side is 1 or 0, to sort by something that is true or not.
func side(b bool) int {
	if b {
		return 1
	}
	return 0
}

// pick takes the learner out of ready that fits best beside rest: the one of the name that is
// replaced, because it stands where that one stood, else one of the zone with the fewest.
func pick(ready, rest []Seat, name string) (best Seat, left []Seat) {
	best = slices.MinFunc(ready, func(a, b Seat) int {
		return cmp.Or(side(b.Name == name)-side(a.Name == name), cmp.Compare(zoned(rest, a.Zone), zoned(rest, b.Zone)), cmp.Compare(a.ID, b.ID))
	})
	return best, slices.DeleteFunc(slices.Clone(ready), func(s Seat) bool { return s.ID == best.ID })
}

func zoned(seats []Seat, zone string) (n int) {
	for _, s := range seats {
		if s.Zone == zone {
			n++
		}
	}
	return n
}

func has(seats []Seat, name string) bool {
	return slices.ContainsFunc(seats, func(s Seat) bool { return s.Name == name })
}
