package locktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// Usage is what the table holds.
type Usage struct {
	Requests uint64 // holds and waits, one for each of their names
	Delays   uint64 // running lock delays
	Bytes    uint64 // of the labels, values, permits and lineages of the requests
}

// Usage takes constant time.
func (l *Table) Usage() Usage { return Usage{Requests: l.requests, Delays: l.delays, Bytes: l.bytes} }

// CountNames counts the names that have a record, and their bytes.
func (l *Table) CountNames() (names, bytes uint64) {
	for i := range l.names {
		names, bytes = names+uint64(l.names[i].len()), bytes+l.names[i].bytes
	}
	return names, bytes
}

// Peaks returns the most waiters of one name, and the most idle names of one space that may be forgotten.
func (l *Table) Peaks() (waiters, idle uint64) {
	for i := range l.names {
		n := &l.names[i]
		idle = max(idle, l.evictable(n))
		if len(n.ranked) > 0 {
			waiters = max(waiters, uint64(n.ranked[0].waiting))
		}
	}
	return waiters, idle
}

// HasSpace reports whether the names of a space belong to this table.
func (l *Table) HasSpace(space command.Space) bool { return l.of(space) != nil }

// EvictIdle forgets up to left idle names, for as long as short reports that memory is needed. It skips
// resized semaphores, and below version 5 stops at the first one.
func (l *Table) EvictIdle(left uint64, short func() bool) {
	for i := range l.names {
		for n := &l.names[i]; left > 0 && l.evictable(n) > 0 && short(); left-- {
			if !l.keepsSizes() && n.idle.First.use.first != 0 {
				break
			}
			l.evictOldest(n)
		}
	}
}

// Reclaims reports whether c asks for a hold that its resumed session has already, and adds no bytes to it.
func (l *Table) Reclaims(s *Requester, c *command.Acquire) bool {
	if l.shared.ClusterVersion < version.Third {
		return false
	}
	size := len(c.Label)
	if c.Space != command.SpaceLock || string(c.Value) != command.ValueRetain { // the mark is not stored
		size += len(c.Value)
	}
	r := l.inherited(s, c)
	return r != nil && size <= len(r.detail().label)+len(r.detail().value)
}

// Replaces reports whether c replaces the value of one of the session's requests by one that is no larger.
func (s *Requester) Replaces(c *command.Announce) bool {
	r := s.request(command.SpaceElection, c.Name, c.Target)
	return r != nil && len(c.Value) <= len(r.detail().value)
}

// ResizeAdds reports whether a Resize of a semaphore would add a record that is kept.
func (l *Table) ResizeAdds(name string) bool {
	return l.keepsSizes() && l.lookup(command.SpaceSemaphore, name) == nil
}
