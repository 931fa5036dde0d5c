package forming

import (
	"cmp"
	"time"
)

const (
	// Stranded is how long a node has had no leader before it gives up its group for another.
	Stranded = 10 * time.Second

	// NewcomerAge is the age up to which a serving group gives way to an older state that has no quorum.
	// After that, a forgotten node that comes back must not end a group that has a history of its own.
	NewcomerAge = 10 * time.Minute
)

// TokenAdvice is for the operator of a group that has outlasted a younger one. Tokens follow the clock only at
// the start of a group, so those of the younger one may be higher.
const TokenAdvice = "if a resource has seen a token of the other cluster, it refuses those of this one; to raise them, stop the writers, save a backup and restore it"

// Standing is what a node says about itself and its group when it meets another node.
type Standing struct {
	Name    string  `msgpack:"n"`
	Group   Group   `msgpack:"g"` // zero on a node without a cluster
	Lineage Lineage `msgpack:"l"`

	MayVote  bool `msgpack:"v,omitempty"`
	Durable  bool `msgpack:"d,omitempty"` // the node or a voter has a data directory
	HasState bool `msgpack:"s,omitempty"` // its replica has the state of the group
	Unseeded bool `msgpack:"u,omitempty"` // its replica waits for the first state of the group
	Leads    bool `msgpack:"r,omitempty"`

	// Leaderless is how long the node has had no leader. It is 0 while it has one.
	Leaderless time.Duration `msgpack:"t,omitempty"`

	// LeaderAddr is where the leader of its group listens, if it knows that.
	LeaderAddr string `msgpack:"a,omitempty"`

	// Lease is that of the node's own session.
	Lease time.Duration `msgpack:"e,omitempty"`

	// Superseded says that the node has found that its whole group gives way.
	Superseded bool `msgpack:"x,omitempty"`
}

// Serves reports whether the node is a replica of a group that answers calls.
func (s Standing) Serves() bool { return s.HasState && s.Leaderless == 0 && !s.Superseded }

func (s Standing) stranded() bool { return s.Leaderless >= Stranded }

// Verdict is what a node does about another group.
type Verdict uint8

// The verdicts.
const (
	// Stay changes nothing on this side.
	Stay Verdict = iota
	// Rejoin drops the node's replica. Its cluster has re-formed from the same state, and the node joins that group.
	Rejoin
	// StopNode ends this node. It has lost touch with its group, and cannot speak for it.
	StopNode
	// StopGroup ends this node, which tells the others of its group.
	StopGroup
	// Prevail takes the store back from a younger group, which then gives way.
	Prevail
)

// Meet returns what the node own does after it has exchanged standings with other. asked says that own
// began the exchange. Both nodes judge the same two standings, so at most one of them stops.
//
// A group with data directories never stops, because its operator must choose which data to keep.
func Meet(own, other Standing, asked bool) Verdict {
	switch {
	case own.Durable || own.Group.Cluster == 0 || !other.MayVote || other.Group.Cluster == 0:
		return Stay
	case own.Group == other.Group && other.Superseded:
		return StopNode
	case own.Group == other.Group || own.Superseded || other.Superseded:
		return Stay
	case own.stranded() && other.stranded() && own.Group.Cluster != other.Group.Cluster:
		return verdictIf(own.MayVote && makesRoom(own, other), StopNode)
	case own.Unseeded && other.Unseeded:
		return verdictIf(other.Leaderless == 0 && compareGroups(own.Group, other.Group) > 0, own.withoutState(other))
	case !other.Serves():
		// The state of a group without a quorum is worth more than a group that has just started empty.
		return verdictIf(own.Serves() && other.stranded() && (shelters(other, own, NewcomerAge) || other.HasState && claimsAfter(other, own)), StopGroup)
	case own.Group.Cluster == other.Group.Cluster && own.Group.Epoch < other.Group.Epoch && !own.HasState:
		return verdictIf(own.Unseeded, Rejoin) // a client follows the higher term by itself
	case own.Unseeded:
		return own.withoutState(other)
	case own.Serves():
		return verdictIf(outranks(other, own, asked), StopGroup)
	case !own.stranded() || shelters(own, other, NewcomerAge+time.Minute) || own.HasState && claimsAfter(own, other):
		return Stay
	case own.HasState && !other.Lineage.Known():
		return Stay // the other may be an empty newcomer, and soon knows
	case own.Group.Cluster == other.Group.Cluster && own.Group.Epoch < other.Group.Epoch && related(own, other):
		return Rejoin
	}
	return StopNode
}

// makesRoom reports whether own gives way to other, when neither of their two clusters has a leader. Each
// may be unable to re-form because a node of the other has one of its addresses. Between two established
// states, only an operator can choose.
func makesRoom(own, other Standing) bool {
	if own.HasState {
		return shelters(other, own, NewcomerAge) && clearlyOlder(other, own)
	}
	return other.HasState || compareGroups(other.Group, own.Group) < 0
}

// withoutState returns how an unseeded replica gives way. Only a leader knows that its group has no state,
// since any other replica may just lag. A leader that has taken the store from other is about to get one.
func (s Standing) withoutState(other Standing) Verdict {
	if !s.Leads {
		return StopNode
	}
	return verdictIf(!claimsAfter(s, other), StopGroup)
}

// outranks reports whether a stays, and b gives way, of two serving groups. Of one lineage the later
// generation stays, and of two lineages the older. bAsked says that b began the exchange.
//
// Each exchange measures the ages a little differently. So if they are close, only the exchanges that one
// of the two leaders begins may decide.
func outranks(a, b Standing, bAsked bool) bool {
	switch asker, asked := pick(bAsked, b, a); {
	case !a.Lineage.Known() || !b.Lineage.Known():
		return false
	case related(a, b):
		return compareGenerations(a, b) > 0
	case clearlyOlder(a, b) || clearlyOlder(b, a):
		return clearlyOlder(a, b)
	case !asker.Leads || compareGroups(asker.Group, asked.Group) > 0:
		return false
	}
	return cmp.Or(cmp.Compare(a.Lineage.Age, b.Lineage.Age), compareGroups(a.Group, b.Group)) > 0
}

// shelters reports whether old has a state that is to be kept in place of that of a newcomer below maxAge.
func shelters(old, newcomer Standing, maxAge time.Duration) bool {
	return old.HasState && old.Lineage.Known() && newcomer.Lineage.Known() && !related(old, newcomer) &&
		old.Lineage.Age > newcomer.Lineage.Age && newcomer.Lineage.Age < maxAge
}

// claimsAfter reports whether the claim of a makes b give way, whether a serves or not. The network must agree
// with the store on that, or both groups would stop.
func claimsAfter(a, b Standing) bool {
	return a.Lineage.Claimed && b.Lineage.Claimed && related(a, b) && compareGenerations(a, b) > 0
}

// Arbitrate returns what the replica own does about the claim of another group in its store, where it is the
// latest. claim has that group, its lineage and, as Leaderless, its silence; live says that it was seen to change.
//
// A later generation of the same lineage has replaced this group, whether it still runs or not, because it
// may have issued higher tokens. A claim of the same generation that stays silent is of a group that has lost
// the race for it. Any other claim stops a group only while it is live, so that old files stop nothing.
// A newcomer that has ended, perhaps by giving way, does not keep the store.
//
// Two origins on one store are at least ClaimSilence apart, which in time is no longer clearly older. Then only
// the leaders compare their ages. The age in a live claim is up to a Heartbeat too low.
func Arbitrate(own, claim Standing, live bool) Verdict {
	lead := own.Lineage.Age - claim.Lineage.Age
	older := clearlyOlder(own, claim) || own.Leads && lead > 2*Heartbeat
	younger := clearlyOlder(claim, own) || own.Leads && lead < -Heartbeat
	tied := claim.Lineage.Generation == own.Lineage.Generation
	switch kin, later := related(own, claim), compareGenerations(claim, own) > 0; {
	case own.Durable || !own.HasState || !own.Lineage.Claimed || !claim.Lineage.Known():
		return Stay
	case kin && later && tied && !live:
		return verdictIf(own.Serves() && claim.Leaderless >= ClaimSilence, Prevail)
	case kin && later && own.Group.Cluster == claim.Group.Cluster:
		return verdictIf(own.Serves(), StopGroup) // without a leader, it may be about to join that group
	case kin && later, !kin && live && younger:
		return StopGroup
	}
	return verdictIf(own.Serves() && (related(own, claim) || older && (live || claim.Lineage.Age < NewcomerAge)), Prevail)
}

func related(a, b Standing) bool {
	// Continues is the own cluster ID after a re-forming, which says nothing about two groups of that cluster.
	return a.Lineage.Origin == b.Lineage.Origin ||
		a.Group.Cluster != b.Group.Cluster && (a.Lineage.Continues == b.Group.Cluster || b.Lineage.Continues == a.Group.Cluster)
}

// clearlyOlder allows for the delay of messages and claims, and for clock rates that differ by 10 %.
func clearlyOlder(a, b Standing) bool {
	return a.Lineage.Age-b.Lineage.Age > 2*Heartbeat+a.Lineage.Age/8
}

func compareGenerations(a, b Standing) int {
	return cmp.Or(cmp.Compare(a.Lineage.Generation, b.Lineage.Generation), compareGroups(a.Group, b.Group))
}

func compareGroups(a, b Group) int {
	return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Epoch, b.Epoch))
}

func verdictIf(condition bool, v Verdict) Verdict {
	if condition {
		return v
	}
	return Stay
}

func pick(first bool, a, b Standing) (Standing, Standing) {
	if first {
		return a, b
	}
	return b, a
}
