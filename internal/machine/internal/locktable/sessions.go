package locktable

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Sessions is what the lock table needs of the session table.
type Sessions interface {
	// Open returns a session that is open, or nil.
	Open(id command.SessionID) *Requester
	// Known returns a session that is open, or has ended and is being cleaned up, or nil.
	Known(id command.SessionID) *Requester
	// Each calls do for every known session, in no particular order.
	Each(do func(*Requester))
	// CleaningUp reports whether any session has ended and is being cleaned up.
	CleaningUp() bool
}

// Requester is a session with its holds and waits. The machine embeds it in its record of the
// session, so that a command needs no lookup to reach them.
type Requester struct {
	table.Session

	// By the sequence of an Acquire: holds and waits, which tie and untie alone change, and
	// what its owner must be told until it confirms.
	requests map[uint64]*request
	bySeq    table.List[request] // the same, in order
	handover handover
	waits    int // how many of the requests are not held yet
	notes    map[uint64]command.Note
}

// CountRequests counts the holds and waits of the session.
func (s *Requester) CountRequests() int { return len(s.requests) }

// CountWaits counts the waits of the session.
func (s *Requester) CountWaits() int { return s.waits }

// note keeps what the owner of a session must be told until it confirms.
func (s *Requester) note(seq uint64, n command.Note) {
	s.BeforeWrite()
	if s.notes == nil {
		s.notes = map[uint64]command.Note{}
	}
	n.Seq = seq
	s.notes[seq] = n
}

// Notes lists the notes in the one order that all replicas have.
func (s *Requester) Notes() (all []command.Note) {
	if len(s.notes) == 0 {
		return nil // as mostly, and every renewal asks
	}
	for _, seq := range table.SortedKeys(s.notes) {
		all = append(all, s.notes[seq])
	}
	return all
}

// DropNotes forgets the notes, when the process that they were for has lost the session.
func (s *Requester) DropNotes() { s.notes = nil }

// NoteFields codes the notes, which a snapshot stores with their session.
func (s *Requester) NoteFields(k *codec.Coder) {
	notes := s.Notes()
	codec.List(k, &notes)
	if k.Reading {
		for _, n := range notes {
			s.note(n.Seq, n)
		}
	}
}
