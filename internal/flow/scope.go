package flow

import (
	"iter"
	"math"

	"github.com/clatter-go/clatter/internal/command"
)

// A release must stay behind each earlier write that needs the scope that it ends (protocol 38).

// scope is a hold or a whole session.
type scope struct {
	hold  command.HoldRef
	whole bool // all of hold.Session
}

func sessionScope(id command.SessionID) scope { return scope{command.HoldRef{Session: id}, true} }

// Subject is the session of a command, and the holds that it needs or ends.
type Subject struct {
	decoded bool
	session command.SessionID
	holds   []command.HoldRef
}

// Of returns s, which it fills on first use, because only a congested link asks. encoded is the command,
// or nil while that is unsigned.
func (s *Subject) Of(unsigned *command.Cmd, encoded []byte) *Subject {
	if s.decoded {
		return s
	}

	cmd := unsigned
	if encoded != nil {
		cmd = new(command.Cmd)
		_ = cmd.Decode(encoded) // the cluster refuses a malformed command, so its order does not matter
	}
	*s = Subject{decoded: true, session: cmd.Session, holds: holdsOf(cmd)}
	return s
}

// ends returns what a release ends: its hold or, if it names none, its session.
func (s *Subject) ends() scope {
	if len(s.holds) > 0 {
		return scope{hold: s.holds[0]}
	}
	return sessionScope(s.session)
}

// anyHold is needed by a write whose guard has only a token. Every release may end that hold.
var anyHold scope

// needs yields what a write depends on: its session, the holds that guard it, and their sessions.
func (s *Subject) needs() iter.Seq[scope] {
	return func(yield func(scope) bool) {
		for _, hold := range s.holds {
			if !yield(scope{hold: hold}) || !yield(sessionScope(hold.Session)) {
				return
			}
		}
		yield(sessionScope(s.session))
	}
}

// Follows reports whether the release s must stay behind an earlier write.
func (s *Subject) Follows(write *Subject) bool {
	ended := s.ends()
	for needed := range write.needs() {
		if needed == ended || needed == anyHold {
			return true
		}
	}
	return false
}

// Precedence is [Subject.Follows] for many writes and releases. Call IDs give their order.
type Precedence struct {
	first map[scope]uint64 // the lowest ID of a write that needs the scope
}

// NewPrecedence returns one without writes.
func NewPrecedence() *Precedence {
	return &Precedence{first: map[scope]uint64{anyHold: math.MaxUint64}}
}

// Add records a write.
func (p *Precedence) Add(id uint64, write *Subject) {
	for needed := range write.needs() {
		p.note(id, needed)
	}
}

// AddBeforeAll records a write that no later release may overtake.
func (p *Precedence) AddBeforeAll(id uint64) { p.note(id, anyHold) }

func (p *Precedence) note(id uint64, needed scope) {
	if first, ok := p.first[needed]; !ok || id < first {
		p.first[needed] = id
	}
}

// Precedes reports whether an earlier write must be applied before a release.
func (p *Precedence) Precedes(id uint64, release *Subject) bool {
	first, ok := p.first[release.ends()]
	return p.first[anyHold] < id || (ok && first < id)
}
