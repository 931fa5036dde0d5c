package machine

import "github.com/clatter-go/clatter/internal/command"

// sessionSource is what the task table needs of the session table.
type sessionSource interface {
	// open returns a session that is open, or nil.
	open(id command.SessionID) *sessionCore
	// known returns a session that is open, or has ended and is being cleaned up, or nil.
	known(id command.SessionID) *sessionCore
	// changing calls the write barrier of an open session.
	changing(id command.SessionID)
}

// abandon is for a session that has ended and has more than one entry may clean up. It leaves
// the claims to later calls of CleanUp.
func (t *tasks) abandon(a *applyStep, s *sessionCore) {
	s.oneClaim = t.claimsOf(s.id, 2) == 1
	t.dismiss(a, s)
}

// cleanUp takes back the claims of an ended session for as long as more allows another one. It
// reports whether none is left.
func (t *tasks) cleanUp(a *applyStep, s *sessionCore, more func() bool) (finished bool) {
	if o := t.owners[s.id]; o != nil {
		for len(o.workers) > 0 {
			for w := o.workers[0]; w.claims.first != nil; {
				if !more() {
					return false
				}
				t.takeBack(a, w.claims.first, s.crashed, s.oneClaim)
			}
			o.changing()
			o.workers = o.workers[1:]
			t.workers--
		}
		delete(t.owners, s.id)
	}
	return true
}

// queuesOf counts the queues that a session works at or configures.
func (t *tasks) queuesOf(id command.SessionID) int {
	n := len(t.declarers.queues[id])
	if o := t.owners[id]; o != nil {
		n += len(o.workers)
	}
	return n
}
