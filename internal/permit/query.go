package permit

import "github.com/clatter-go/clatter/internal/machine"

// EncodedQuery describes an encoded [machine.Query].
func EncodedQuery(raw []byte) (Request, error) {
	var q machine.Query
	if machine.Decode(raw, &q) != nil {
		return Request{}, ErrUnknown
	}
	return Query(&q)
}

// Query describes a read.
func Query(q *machine.Query) (Request, error) {
	r := Request{Query: q.Kind}
	switch q.Kind {
	case machine.QueryLock:
		r.name(Read, r.space(q.Space), q.Name)
	case machine.QueryLocks:
		r.prefix(Read, r.space(q.Space), q.Name)
	case machine.QueryWait:
		r.name(Read, r.space(q.Space), q.Name)
		r.session(q.Session, Queried)
		r.Releases = true
	case machine.QuerySession:
		r.session(q.Session, Queried)
	case machine.QueryKey:
		if q.Name != "" { // no key has the empty name: nodes read it to test for a quorum
			r.name(Read, Key, q.Name)
		}
	case machine.QueryScan, machine.QueryChildren:
		r.prefix(Read, Key, q.Name)
	case machine.QueryHistory:
		r.topic(q.Topic, q.Name)
	case machine.QueryCounter:
		r.name(Read, Counter, q.Name)
	case machine.QueryTask:
		r.add(Access{Read, Queue, q.Name, q.Name == ""})
	case machine.QueryStats, machine.QueryTasks, machine.QuerySchedule:
		r.name(Read, Queue, q.Name)
	case machine.QueryClaims:
		r.name(Work, Queue, q.Name)
		r.session(q.Session, Queried)
	case machine.QueryQueues:
		r.prefix(Read, Queue, q.Name)
	case machine.QuerySessions, machine.QuerySummary:
		r.cluster(Monitor)
	case machine.QueryVersion: // every node needs it
	default:
		r.unknown = true
	}
	return r.result()
}

// Watch describes a watch of a topic.
func Watch(topic machine.Topic, name string) (Request, error) {
	var r Request
	r.topic(topic, name)
	return r.result()
}

func (r *Request) topic(topic machine.Topic, name string) {
	switch topic {
	case machine.TopicKeys:
		r.prefix(Read, Key, name)
	case machine.TopicElection:
		r.name(Read, Election, name)
	case machine.TopicTasks:
		r.name(Read, Queue, name)
	default:
		r.unknown = true
	}
}

// SessionLookup returns the session that q looks up, if q lists just one, as Resume does.
func SessionLookup(q *machine.Query) (machine.SessionID, bool) {
	return q.Session + 1, q.Kind == machine.QuerySessions && q.Limit == 1
}
