package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Sessions is what the task table needs of the session table.
type Sessions interface {
	// Open returns a session that is open, or nil.
	Open(id command.SessionID) *table.Session
	// Known returns a session that is open, or has ended and is being cleaned up, or nil.
	Known(id command.SessionID) *table.Session
	// BeforeWrite calls the write barrier of an open session.
	BeforeWrite(id command.SessionID)
}

// DeferCleanup is for a session that has ended and has more than one entry may clean up. It leaves
// the claims to later calls of CleanUp.
func (t *Table) DeferCleanup(a *table.Step, s *table.Session) {
	s.OneClaim = t.CountClaims(s.ID, 2) == 1
	t.dismiss(a, s)
}

// CleanUp takes back the claims of an ended session for as long as more allows another one. It
// reports whether none is left.
func (t *Table) CleanUp(a *table.Step, s *table.Session, more func() bool) (finished bool) {
	if o := t.owners[s.ID]; o != nil {
		for len(o.workers) > 0 {
			for w := o.workers[0]; w.claims.First != 0; {
				if !more() {
					return false
				}
				t.takeBack(a, t.resident(w.claims.First), s.Crashed, s.OneClaim)
			}
			o.changing()
			o.workers = o.workers[1:]
			t.workers--
		}
		delete(t.owners, s.ID)
	}
	return true
}

// CountQueues counts the queues that a session works at or configures.
func (t *Table) CountQueues(id command.SessionID) int {
	n := len(t.declarers.Of(id))
	if o := t.owners[id]; o != nil {
		n += len(o.workers)
	}
	return n
}
