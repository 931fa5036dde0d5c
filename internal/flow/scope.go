package flow

import (
	"iter"

	"github.com/clatter-go/clatter/internal/command"
)

// Scope is a hold or a whole session. A release must stay behind each earlier write that [Needs] the scope that it
// [Ends] (protocol 38).
type Scope struct {
	hold  command.HoldRef
	whole bool // all of hold.Session
}

func sessionScope(id command.SessionID) Scope { return Scope{command.HoldRef{Session: id}, true} }

// Ends returns what a release ends: its hold or, if it names none, its session. holds is from [Holds].
func Ends(session command.SessionID, holds []command.HoldRef) Scope {
	if len(holds) > 0 {
		return Scope{hold: holds[0]}
	}
	return sessionScope(session)
}

// Needs yields what a write depends on: its session, the holds that guard it, and their sessions.
func Needs(session command.SessionID, holds []command.HoldRef) iter.Seq[Scope] {
	return func(yield func(Scope) bool) {
		for _, hold := range holds {
			if !yield(Scope{hold: hold}) || !yield(sessionScope(hold.Session)) {
				return
			}
		}
		yield(sessionScope(session))
	}
}
