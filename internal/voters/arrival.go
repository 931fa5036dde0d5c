package voters

import (
	"fmt"
	"slices"
)

// Arrival is a node that has started and asks whether another node may stop.
type Arrival struct {
	Node
	Fresh      bool // it started without any state of the cluster, so it may stand for a node that is gone
	WasStandby bool // a predecessor of its name was a standby
	Voters     int  // as it is configured
	Standbys   int
}

// Shortfall is redundancy that an arriving node has yet to restore. The zero value is none.
type Shortfall struct {
	Why string

	// Certain is false if the shortfall may never end without being the node's fault, as when another
	// node cannot be reached. Those are waited for only for a while.
	Certain bool

	WasStandby bool // to be passed in the next Arrival
}

// Shortfall says what is missing before a counts as back. A node stands for its predecessor of the
// same name and for votes that are vacant. A fresh node also stands for voters that are down,
// because it may be their replacement under another name.
func (v *View) Shortfall(a Arrival) Shortfall {
	short := Shortfall{WasStandby: a.WasStandby}
	voters := v.voters()
	if slices.ContainsFunc(voters, func(s Seat) bool { return s.Name == a.Name && s.ID != a.ID }) {
		short.Certain = true
		short.Why = fmt.Sprintf("%s was a voter and came back without its log, and that vote is not restored yet", a.Name)
		if !v.eligible(&a.Node) {
			short.Why += "; this node cannot take it without a Dir or with NonVoter set, so correct that, start another node or call Admin.Remove"
		}
		return short
	}
	if !v.eligible(&a.Node) {
		return short
	}
	votes := slices.ContainsFunc(voters, func(s Seat) bool { return s.ID == a.ID })
	standbys := v.where(func(s *Seat) bool { return !s.Voter && s.Active })
	follows := votes || slices.ContainsFunc(standbys, func(s Seat) bool { return s.ID == a.ID })
	previous := slices.ContainsFunc(v.Seats, func(s Seat) bool { return s.Name == a.Name && s.ID != a.ID })
	short.WasStandby = short.WasStandby || previous
	down := v.where(func(s *Seat) bool { return s.Voter && !s.Active })
	switch {
	case v.Busy:
		short.Why = "the voters or standbys are being changed"
	case votes:
	case a.Fresh && len(down) > 0:
		n, known := v.node(down[0].ID)
		short.Certain = !known || !n.Alive || n.Sick
		short.Why = voterDown(down[0].Name)
	case v.reachable(&a) > len(voters):
		short.Why = fmt.Sprintf("the cluster has %d of %d voters, and more are being added", len(voters), a.Voters)
	case short.WasStandby && !follows && len(standbys) < a.Standbys:
		short.Why = fmt.Sprintf("%s was a standby and came back without its log, and does not follow the log yet", a.Name)
	}
	return short
}

// voterDown is the reason that a fresh node gives while a voter does not answer.
func voterDown(name string) string {
	return fmt.Sprintf("voter %s is down; it is replaced after ReplaceAfter, unless you start it again or call Admin.Remove", name)
}

// reachable returns how many voters the cluster can grow to with the nodes that it has.
func (v *View) reachable(a *Arrival) int {
	voters := v.voters()
	n := len(voters) + 1
	for i := range v.Nodes {
		if o := &v.Nodes[i]; o.Name != a.Name && v.eligible(o) && !has(voters, o.Name) {
			n++
		}
	}
	n = min(n, a.Voters)
	return n - (n+1)%2
}
