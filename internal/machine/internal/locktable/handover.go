package locktable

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
	listed bool   // in Table.resumed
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
	h.from = 0
	if r.siblings.Next != nil && r.siblings.Next.orphaned() {
		h.from = r.siblings.Next.seq
	}
}

// continueHandover does what the entry may of a handover, and leaves the rest to later entries.
func (l *Table) continueHandover(a *table.Step, s *Requester) {
	switch {
	case s.handover.listed:
	case l.handOver(a, s):
		s.handover = handover{}
	default:
		s.handover.listed = true
		l.resumed = append(l.resumed, s)
	}
}

// handOver removes waits and then passes on holds while the budget lasts. It reports whether all are done.
func (l *Table) handOver(a *table.Step, s *Requester) bool {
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

// HandingOver reports whether a handover is left for [Table.HandOverAll].
func (l *Table) HandingOver() bool { return len(l.resumed) > 0 }

// HandOverAll continues the handovers, the oldest first.
func (l *Table) HandOverAll(a *table.Step) {
	for len(l.resumed) > 0 && l.handOver(a, l.resumed[0]) {
		l.resumed[0].handover = handover{}
		l.resumed = l.resumed[1:]
	}
}

// StopHandover forgets the handover of a session that ends or is resumed again.
func (l *Table) StopHandover(s *Requester) {
	if s.handover.listed {
		l.resumed = slices.DeleteFunc(l.resumed, func(o *Requester) bool { return o == s })
	}
	s.handover = handover{}
}

// HandoverFields follows the sessions and their holds.
func (l *Table) HandoverFields(k *codec.Coder) {
	n := k.Count(len(l.resumed))
	for i := 0; i < n && k.Err == nil; i++ {
		var id command.SessionID
		h := handover{listed: true}
		if !k.Reading {
			id, h = l.resumed[i].ID, l.resumed[i].handover
		}
		k.Uint64((*uint64)(&id))
		k.Uint64(&h.waits)
		k.Uint64(&h.from)
		k.Uint64(&h.until)
		if !k.Reading {
			continue
		}
		s := l.sessions.Open(id)
		if s == nil || s.handover.listed || (h.waits != 0 && s.requests[h.waits] == nil) ||
			(h.from != 0 && (s.requests[h.from] == nil || !s.requests[h.from].orphaned())) {
			k.Fail(fmt.Sprintf("handover of session %x", uint64(id)))
			return
		}
		s.handover, l.resumed = h, append(l.resumed, s)
	}
}
