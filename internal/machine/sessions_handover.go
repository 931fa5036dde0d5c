package machine

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// A Resume passes on as many holds as its entry may, and later entries pass on the rest. Those are
// useless to the process before all the same, because its boot is over. A hold that the new process asks
// for, or whose timer rings, is passed on first.

// handover is what is left to do for a session that was suspended or resumed.
type handover struct {
	listed bool   // in sessions.resumed
	waits  uint64 // sequence of the last request that may be a void wait; 0 if there is none
	from   uint64 // sequence of the first hold that is not passed on; 0 if all are
	until  uint64 // cluster time at which those are free that the new process has not asked for
}

// awaitsHandover reports whether a hold still has the token and the timer of the process before.
func (r *request) awaitsHandover() bool {
	from := r.session.handover.from
	return from != 0 && r.seq >= from && r.orphaned()
}

// skip moves a handover past its next hold.
func (h *handover) skip(r *request) {
	if h.from = 0; r.siblings.Next != nil && r.siblings.Next.orphaned() {
		h.from = r.siblings.Next.seq
	}
}

// continueHandover does what the entry may of a handover, and leaves the rest to later entries.
func (l *locks) continueHandover(a *apply, s *session) {
	switch {
	case s.handover.listed:
	case l.handOver(a, s):
		s.handover = handover{}
	default:
		s.handover.listed = true
		l.sessions.resumed = append(l.sessions.resumed, s)
	}
}

// handOver removes waits and then passes on holds while the budget lasts. It reports whether all are done.
func (l *locks) handOver(a *apply, s *session) bool {
	if !l.removeAbandoned(a, s) {
		return false
	}
	for s.handover.from != 0 {
		if !a.Spend(table.WorkHandover) {
			return false
		}
		r := s.requests[s.handover.from]
		s.handover.skip(r)
		l.inheritHold(a, r)
	}
	return true
}

// handOverAll continues the handovers, the oldest first.
func (t *sessions) handOverAll(a *apply) {
	for len(t.resumed) > 0 && a.m.locks.handOver(a, t.resumed[0]) {
		t.resumed[0].handover = handover{}
		t.resumed = t.resumed[1:]
	}
}

// stopHandover forgets the handover of a session that ends or is resumed again.
func (t *sessions) stopHandover(s *session) {
	if s.handover.listed {
		t.resumed = slices.DeleteFunc(t.resumed, func(o *session) bool { return o == s })
	}
	s.handover = handover{}
}

// handoverFields follows the sessions and their holds.
func (t *sessions) handoverFields(k *codec.Coder) {
	n := k.Count(len(t.resumed))
	for i := 0; i < n && k.Err == nil; i++ {
		var id command.SessionID
		h := handover{listed: true}
		if !k.Reading {
			id, h = t.resumed[i].ID, t.resumed[i].handover
		}
		k.Uint64((*uint64)(&id))
		k.Uint64(&h.waits)
		k.Uint64(&h.from)
		if k.Uint64(&h.until); !k.Reading {
			continue
		}
		s := t.open(id)
		if s == nil || s.handover.listed || h.waits != 0 && s.requests[h.waits] == nil ||
			h.from != 0 && (s.requests[h.from] == nil || !s.requests[h.from].orphaned()) {
			k.Fail(fmt.Sprintf("handover of session %x", uint64(id)))
			return
		}
		s.handover, t.resumed = h, append(t.resumed, s)
	}
}
