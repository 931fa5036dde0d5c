package locktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// These reads are for the tests of package machine.

// RequestInfo describes a hold or a wait. The Token of a wait is 0.
type RequestInfo struct {
	command.Guard
	Shared  bool
	Several bool     // it is for several locks, of which Name is the first
	Slots   []uint64 // the numbers of its permits
}

// Requests describes the holds and waits of the session, in the order of their sequences.
func (s *Requester) Requests() (all []*RequestInfo) {
	for _, seq := range table.SortedKeys(s.requests) {
		all = append(all, s.Request(seq))
	}
	return all
}

// Request describes what an Acquire has become, or returns nil if it neither holds nor waits.
func (s *Requester) Request(seq uint64) *RequestInfo {
	r := s.requests[seq]
	if r == nil {
		return nil
	}
	guard := command.Guard{Space: r.lock.space, Name: r.lock.name, Hold: r.ref(), Token: r.token}
	return &RequestInfo{Guard: guard, Shared: r.shared, Several: r.detail().places != nil, Slots: r.detail().slots}
}

// Abandoning reports whether waits of an earlier process are still to be removed.
func (s *Requester) Abandoning() bool { return s.handover.waits != 0 }

// Timer is a cluster time at which something happens to a name.
type Timer struct {
	Name string
	At   uint64
}

// Timers describes the timers of all holds and lock delays, in no particular order.
func (l *Table) Timers() (all []Timer) {
	for _, x := range l.timers {
		all = append(all, Timer{Name: x.lock.name, At: x.at})
	}
	return all
}
