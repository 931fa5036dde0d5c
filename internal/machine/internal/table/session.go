package table

import "github.com/clatter-go/clatter/internal/command"

// Session is the part of a session that the tables of tasks, locks and fences use.
type Session struct {
	ID       command.SessionID
	OpenedBy OpenRequest // or the Resume that it was resumed by last
	TTL      uint64      // ns

	Deadline uint64 // cluster time: from here on an Expire may end it
	Ending   string // why nothing extends it any more; "" if something does
	Ended    bool   // not open any more; between commands it is among the remains
	Crashed  bool   // of one that has ended: its owner did not ask for that
	OneClaim bool   // likewise: it had exactly one claim

	Suspended bool   // nobody believes in it until it is resumed
	Boot      uint64 // how often it was resumed: on top of each sequence of its commands

	// Alone is the cluster time from which on no process before this one believes in it, nor one
	// that has borrowed its tasks. Nothing that the session holds may be free, or be believed in, before.
	Alone uint64

	// Counts of what its owner was told by events, which may be lost. They are in the answer
	// to every renewal: an owner that knows of less asks for what it has missed.
	Grants   uint64 // waits that became holds or runs; counted by locks and fences
	Assigned uint64 // tasks it was ever given; counted by tasks
	Cancels  uint64 // of tasks that it ran; counted by tasks

	saved  *Barrier
	record any // that contains the session, as the barrier knows it
}

// Attach gives the session its write barrier. record is what a snapshot stores it as.
func (s *Session) Attach(saved *Barrier, record any) { s.saved, s.record = saved, record }

// BeforeWrite is the write barrier of a session.
func (s *Session) BeforeWrite() {
	if s.saved != nil {
		s.saved.BeforeWrite(s.record)
	}
}

// LeaseEnd is when a renewal at clock runs out. It lasts a tenth longer than the holder
// believes, who on its side stops a tenth earlier.
func (s *Session) LeaseEnd(clock uint64) uint64 { return Later(clock, Later(s.TTL, s.TTL/10)) }

// Silent reports whether the next renewal is late by half an interval. The owner may live and go on with
// what it has, but is given nothing more: what goes to a dead one waits for the end of its lease.
func (s *Session) Silent(clock uint64) bool {
	return s.Deadline < s.LeaseEnd(clock-min(clock, command.Interval(s.TTL)*3/2))
}

// OpenRequest names the OpenSession that made a session, so that its copies find it. Without
// that an answer that got lost would leave a session behind that nobody knows of, and
// that holds nothing but a place in the table until it expires.
type OpenRequest struct {
	Node        string
	Boot, Nonce uint64
}
