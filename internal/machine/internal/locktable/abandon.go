package locktable

import "github.com/clatter-go/clatter/internal/machine/internal/table"

// The waits of a session end at once when it is suspended or resumed. If they are too many for one
// entry, the rest stay in their queues until later entries remove them. Like those of an ended session,
// they are never granted, and a command for the name removes them first.

// void reports whether a hold or wait only awaits its removal.
func (r *request) void() bool {
	s := r.session
	return s.Ended || (s.handover.waits != 0 && !r.held() && (s.Suspended || r.orphaned()))
}

// SessionSuspended ends the waits of a session that was suspended. Its holds stay for the next process.
func (l *Table) SessionSuspended(a *table.Step, s *Requester) {
	l.abandon(a, s)
	l.continueHandover(a, s)
}

// abandon ends the waits of a session and leaves it its holds. continueHandover must follow.
func (l *Table) abandon(a *table.Step, s *Requester) {
	switch {
	case s.waits == 0:
	case a.Allowed == 0:
		for _, r := range l.withdrawAll(s) {
			l.settle(a, r)
		}
	default:
		s.handover.waits = s.bySeq.Last.seq // waits are mostly the newest requests
	}
}

// removeAbandoned removes void waits while the budget lasts, and reports whether all are gone.
func (l *Table) removeAbandoned(a *table.Step, s *Requester) bool {
	for h := &s.handover; h.waits != 0 && s.waits > 0; {
		if !a.Spend(table.WorkHandover) {
			return false
		}
		if r := s.requests[h.waits]; r.void() {
			l.drop(a, r)
		} else {
			h.stepBack(r)
		}
	}
	s.handover.waits = 0
	return true
}

// stepBack moves the search for void waits past a request.
func (h *handover) stepBack(r *request) {
	h.waits = 0
	if r.siblings.Prev != nil {
		h.waits = r.siblings.Prev.seq
	}
}
