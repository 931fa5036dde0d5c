package voters

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Order is what an operator wants of a node.
type Order uint8

// The orders.
const (
	Vote       Order = iota + 1 // it is to vote: in the place of another if there are enough
	StandBy                     // it is to follow the log without a vote: a standby takes it over
	LoseSeat                    // it is gone for good: it is to have no place in the group at all
	TakeOffice                  // it is to lead
)

// acquaint is how long a new leader may not have heard from all who can be heard: until then
// it refuses nothing for want of them.
const acquaint = 2 * time.Second

// lapse is how long a voter or standby may be silent or behind before an order is refused because
// of it. On a busy host, a healthy node misses heartbeats and is slow to answer a new leader.
const lapse = 5 * time.Second

// detection is how long gossip may take to report a node that does not answer as failed.
const detection = 20 * time.Second

// ordered stands in the reasons of steps that nobody but an operator wanted.
const ordered = "requested by an operator"

// Obey returns the next step of an order about the node of that name. To wait for nothing
// is its end: the node is as wished, or the order cannot be obeyed and Why says so. Else it
// is to be given again a little later. No refusal is final while a voter or standby may be
// about to catch up.
//
// The steps are those of [Pilot.Next] under the same rules, and they leave nothing that
// Next would change back: a vote goes to a standby if there is one, and if
// possible to one of the same zone. Zones are not evened for a while after it. The one exception is
// a voter that is made to lead while it is short of CPU, which hands over like any late leader.
func (p *Pilot) Obey(v *View, o Order, name string) Step {
	p.look(v)
	if v.Busy {
		return Step{Soon: true, Why: changing}
	}
	seats := v.where(func(s *Seat) bool { return s.Name == name })
	if len(seats) == 0 && !slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.Name == name }) {
		if o == LoseSeat && slices.Contains(p.former, name) {
			return Step{}
		}
		return Step{Why: "nobody goes by that name (Status lists the voters and standbys)"}
	}
	var vote Seat // of that name, if it has one
	for _, s := range seats {
		if s.Voter {
			vote = s
		}
	}
	var s Step
	switch {
	case o == TakeOffice:
		s = p.appoint(v, vote)
	case o == LoseSeat:
		s = p.dismiss(v, seats)
	case o == Vote && vote.Voter && p.yielding != 0 && p.yielding != vote.ID:
		s = p.shrink(v)
	case vote.Voter == (o == Vote):
	case o == Vote:
		s = p.elevate(v, name)
	default:
		s = p.relieve(v, vote)
	}
	if s.Kind == Swap {
		p.spread = v.Now
	}
	if s.Kind == Wait && s.Why != "" {
		s.Soon = s.Soon || v.Now-p.began < acquaint || p.catchingUp(v)
		s.Why = strings.TrimPrefix(s.Why, ordered+": ")
	}
	return s
}

// catchingUp reports whether a voter or standby has been silent or behind for less than lapse, and
// is not known to have failed.
func (p *Pilot) catchingUp(v *View) bool {
	return slices.ContainsFunc(v.Seats, func(s Seat) bool {
		r := p.seats[s.ID]
		return r.behind >= 0 && v.Now-r.behind < lapse && r.dead < 0
	})
}

// appoint hands the leadership to a voter.
func (p *Pilot) appoint(v *View, to Seat) Step {
	switch {
	case !to.Voter:
		return Step{Why: "it does not vote, and only a voter can lead (promote it first)"}
	case to.ID == v.Self:
		return Step{}
	case p.seats[to.ID].caught == 0:
		return Step{Why: "it does not answer, or lacks too much of the log (wait until it is ready, or choose another voter)"}
	case p.handingOn(v):
		return Step{Soon: true, Why: "the leadership is being transferred"}
	}
	p.handed = max(v.Now, 1)
	return Step{Kind: Transfer, In: []uint64{to.ID}, Why: ordered}
}

// relieve gives the vote of a node to a standby. Without one the vote is taken away only where
// Next would not give it back: if there are too many voters, or an even number.
func (p *Pilot) relieve(v *View, out Seat) Step {
	others := p.others(v, out.Name)
	if n := len(v.voters()); n > p.set.Voters || n%2 == 0 && len(others) == 0 {
		return p.drop(v, out, ordered)
	}
	return p.exchange(v, out, others, ordered)
}

// others returns the standbys that have another name.
func (p *Pilot) others(v *View, name string) []Seat {
	return slices.DeleteFunc(p.standbys(v), func(s Seat) bool { return s.Name == name })
}

// elevate gives a standby a vote.
func (p *Pilot) elevate(v *View, name string) Step {
	in := slices.DeleteFunc(p.standbys(v), func(s Seat) bool { return s.Name != name })
	voters := v.voters()
	switch {
	case len(in) == 0:
		return Step{Why: "it is not a standby that has caught up (wait until it is one; raise Standbys if it stays a client)"}
	case len(voters) < p.set.Voters:
		return p.grow(v) // more of them are to vote anyway
	}
	// One that is to go, else one of the same zone or of the most crowded one: then there is no
	// reason to change it back.
	out := slices.MinFunc(voters, func(a, b Seat) int {
		whyA, _ := p.gone(v, &a)
		whyB, _ := p.gone(v, &b)
		return cmp.Or(
			side(whyA == "")-side(whyB == ""), side(a.Zone != in[0].Zone)-side(b.Zone != in[0].Zone),
			cmp.Compare(zoned(voters, b.Zone), zoned(voters, a.Zone)),
			side(a.ID == v.Self)-side(b.ID == v.Self), cmp.Compare(b.ID, a.ID),
		)
	})
	return p.exchange(v, out, in, ordered)
}

// dismiss takes the seats of a dead node away, one change at a time. A living node would be added
// again. Without a standby the voter set shrinks, and Next grows it when members are available.
func (p *Pilot) dismiss(v *View, seats []Seat) Step {
	for _, s := range seats {
		if n, known := v.node(s.ID); s.Active || known && n.Alive && !n.Sick {
			silent := p.seats[s.ID].silent
			return Step{
				Why:  "it is alive and would be added again (call Decommission on it, or stop it first)",
				Soon: silent >= 0 && v.Now-silent < detection,
			}
		}
	}
	if len(seats) == 0 {
		return Step{}
	}
	switch s := seats[0]; {
	case !s.Voter:
		return Step{Kind: Remove, Out: s.ID, Why: ordered}
	// A new leader has not seen its standbys yet.
	case len(p.others(v, s.Name)) == 0 && v.Now-p.began >= acquaint:
		return p.drop(v, s, ordered)
	default:
		return p.relieve(v, s)
	}
}
