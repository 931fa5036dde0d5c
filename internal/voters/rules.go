package voters

import (
	"cmp"
	"fmt"
	"slices"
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

// shrink takes the vote of one who is more than the wish. Nodes that were taken away for good count
// in the quorum until then, with no standby to replace them. One at a time will do: four voters
// survive as many failures as three.
func (p *Pilot) shrink(v *View) Step {
	old := v.voters()
	if len(old) <= p.set.Voters {
		return Step{}
	}
	rest := slices.DeleteFunc(slices.Clone(old), func(s Seat) bool { return s.ID == v.Self })
	out := slices.MinFunc(rest, func(a, b Seat) int {
		whyA, _ := p.gone(v, &a)
		whyB, _ := p.gone(v, &b)
		return cmp.Or(side(a.Active)-side(b.Active), side(whyA == "")-side(whyB == ""),
			cmp.Compare(zoned(old, b.Zone), zoned(old, a.Zone)), cmp.Compare(b.ID, a.ID))
	})
	why := fmt.Sprintf("%d voters for a wish of %d", len(old), p.set.Voters)
	if !safe(old, slices.DeleteFunc(slices.Clone(old), func(s Seat) bool { return s.ID == out.ID })) {
		return Step{Why: why + ": too few of the voters answer for a change"}
	}
	return Step{Kind: Swap, Out: out.ID, Why: fmt.Sprintf("%s: %s gives its vote up", why, out.Name)}
}

// replace gives the seat of a voter that is gone to a standby. Of several it takes the one that is
// gone for certain before one that may come back.
func (p *Pilot) replace(v *View) Step {
	voters := v.voters()
	var out Seat
	var why string
	worst := 0
	for _, s := range voters {
		reason, rank := p.gone(v, &s)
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
	rest := slices.DeleteFunc(slices.Clone(old), func(s Seat) bool { return s.ID == out.ID })
	for len(ready) > 0 {
		var in Seat
		in, ready = pick(ready, rest, out.Name)
		switch {
		case has(rest, in.Name):
			continue // its name votes under an id that is to go first
		case !safe(old, append(slices.Clone(rest), in)):
			return Step{Why: why + ": too few of the voters answer for a change"}
		case out.ID == v.Self:
			return p.transfer(v, rest, why)
		}
		return Step{Kind: Swap, In: []uint64{in.ID}, Out: out.ID, Why: fmt.Sprintf("%s: %s takes the seat", why, in.Name)}
	}
	return Step{Why: why + ": there is no standby"}
}

// handingOn reports whether the leadership is on its way to another voter.
func (p *Pilot) handingOn(v *View) bool { return p.handed != 0 && v.Now-p.handed < handing }

// transfer hands the leadership on before the leader's own seat is given away: a
// leader that is demoted leaves the group without one for an election timeout.
func (p *Pilot) transfer(v *View, rest []Seat, why string) Step {
	if p.handingOn(v) {
		return Step{Soon: true, Why: why + ": the leadership is being handed on"}
	}
	// One that has nearly all of the log, because the office stands still until it has the rest.
	rest = slices.DeleteFunc(slices.Clone(rest), func(s Seat) bool {
		reason, _ := p.gone(v, &s)
		return reason != "" || p.seats[s.ID].caught < 2
	})
	if len(rest) == 0 {
		return Step{Why: why + ": nobody can take the leadership over"}
	}
	to := slices.MaxFunc(rest, func(a, b Seat) int { return cmp.Or(cmp.Compare(a.Match, b.Match), cmp.Compare(b.ID, a.ID)) })
	p.handed = max(v.Now, 1) // 0 says that it never was
	return Step{Kind: Transfer, In: []uint64{to.ID}, Why: why + ": the leadership goes first"}
}

// grow adds voters up to the wish, an odd number at a time: a group of two loses its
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
		return Step{Why: why + ": too few standbys for an odd number"}
	case !safe(old, next):
		return Step{Why: why + ": too few of the voters answer for a change"}
	}
	return Step{Kind: Promote, In: in, Why: fmt.Sprintf("%s: %d more", why, len(in))}
}

// prune removes learners that are of no use any more. While a voter is to be replaced the
// living ones stay. A learner has no vote, so no quorum is looked at.
func (p *Pilot) prune(v *View) Step {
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
	return Step{Kind: Remove, Out: live[0].ID, Why: fmt.Sprintf("%d standbys, and %d are wanted", len(live), p.want(v))}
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
	have := 0
	for _, s := range v.where(func(s *Seat) bool { return !s.Voter }) {
		n, known := v.node(s.ID)
		r := p.seats[s.ID]
		// Alive for gossip, perhaps, and out of the leader's reach.
		mute := r.silent >= 0 && v.Now-r.silent >= p.set.ReplaceAfter
		vain := r.empty >= 0 && v.Now-r.empty >= arrival*p.set.ReplaceAfter
		if r.dead < 0 && !mute && !vain && !(known && (n.Leaving || n.NonVoter)) {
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
	return Step{Kind: Add, Node: n, Why: fmt.Sprintf("%d of %d learners: %s follows the log", have, p.want(v), n.Name)}
}

// welcome reports whether a node may get a seat. One under a name that has a seat is
// a copy of a living node, unless that seat is to go.
func (p *Pilot) welcome(v *View, n *Node) bool {
	if !n.Alive || n.Sick || n.Leaving || n.NonVoter || n.Spoken || n.Hidden || n.ID == 0 || !n.Durable && v.durable() {
		return false
	}
	need := settle
	if p.hurry(v) {
		need = settleSoon
	}
	if v.Now-p.sights[n.ID] < need {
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

// hurry reports whether the group lacks a voter, or will.
func (p *Pilot) hurry(v *View) bool {
	voters := v.voters()
	return len(voters) < p.set.Voters || slices.ContainsFunc(voters, func(s Seat) bool {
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
