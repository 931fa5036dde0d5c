package permit

import (
	"net/url"
	"strings"
)

// reserved lists where the primitives keep their keys, locks, elections and queues.
var reserved = [...]struct {
	stored  Kind
	prefix  string
	kind    Kind
	segment bool // the name is escaped and ends at the next "/"; otherwise it is all the rest
}{
	{Key, "clatter.barrier/latch/", Barrier, true},
	{Key, "clatter.barrier/barrier/", Barrier, true},
	{Key, "clatter.once/", Once, false},
	{Lock, "clatter.once/", Once, false},
	{Key, "clatter.outbox/receipt/", Key, true},
	{Key, "clatter.outbox/report/", Key, true},
	{Key, sagaPrefix, Saga, true},
	{Queue, sagaPrefix, Saga, false},
	{Key, "clatter.service/", Service, true},
	{Key, "clatter.shard/", Shard, true},
	{Lock, "clatter.shard/", Shard, true},
	{Key, "clatter.twophase/tx/", Coordinator, true},
	{Key, "clatter.twophase/report/", Coordinator, false},
	{Election, "clatter.twophase/", Coordinator, false},
}

const sagaPrefix = "clatter.saga/"

// GatewayService is the service under which gateways register.
const GatewayService = "clatter-gateway"

// mirrorPrefix, followed by a mirror's local prefix, names its election and the key of its progress.
const mirrorPrefix = "clatter.mirror/"

// AppendLogical appends a in the names that users chose: a write to the key
// "clatter.saga/billing%2Frefund/open/7" is a write to the saga "billing/refund". A prefix that
// reaches into reserved names, such as "c", also yields an access to all names of each such kind.
//
// Two names belong to the library itself. Changing the gateways' service is [Admin], as being a
// gateway is. Changing a mirror's election or progress is a change of all keys of its copy.
func (a Access) AppendLogical(to []Access) []Access {
	if local, ok := strings.CutPrefix(a.Name, mirrorPrefix); ok && a.Action != Read && (a.Kind == Key || a.Kind == Election) {
		return append(to, Access{a.Action, Key, local, true})
	}
	for i := range reserved {
		r := &reserved[i]
		if r.stored != a.Kind {
			continue
		}
		rest, inside := strings.CutPrefix(a.Name, r.prefix)
		switch {
		case inside && r.segment:
			return append(to, a.segment(r.kind, rest))
		case inside:
			return append(to, Access{a.Action, r.kind, rest, a.Prefix})
		case a.Prefix && strings.HasPrefix(r.prefix, a.Name):
			to = append(to, Access{a.Action, r.kind, "", true})
		}
	}
	return append(to, a)
}

// Alternative returns an access that may stand in for a, if a is refused: a node that may read all
// keys of a mirror's copy may also read its election and progress.
func (a Access) Alternative() (Access, bool) {
	local, ok := strings.CutPrefix(a.Name, mirrorPrefix)
	return Access{Read, Key, local, true}, ok && a.Action == Read && (a.Kind == Key || a.Kind == Election)
}

func (a Access) segment(kind Kind, rest string) Access {
	escaped, below, whole := strings.Cut(rest, "/")
	if a.Prefix && !whole { // it may end within an escape
		start, _, _ := strings.Cut(escaped, "%")
		return Access{a.Action, kind, start, true}
	}
	name, err := url.PathUnescape(escaped)
	if err != nil { // no primitive uses such a key
		return a
	}
	if kind == Service && name == GatewayService && a.Action != Read {
		return Access{Action: Admin, Kind: Cluster}
	}
	// Pins and drains override the nodes that run a group.
	if kind == Shard && a.Kind == Key && a.Action == Write && (strings.HasPrefix(below, "state/pin/") || strings.HasPrefix(below, "state/drain/")) {
		return Access{Manage, kind, name, false}
	}
	return Access{a.Action, kind, name, false}
}
