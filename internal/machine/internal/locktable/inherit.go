package locktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// asked returns what Acquire seq became, if it still holds or waits and is one of the
// process that has the session now: that before has lost all it had.
func (s *Requester) asked(seq uint64) *request {
	if command.BootOf(seq) != s.Boot {
		return nil
	}
	return s.requests[seq]
}

// SessionResumed hands the holds of a session to its next process, each with its next token: it
// is a change of holder. They keep the names that the process before gave them. That is
// how they are told from what this one has asked for.
//
// What it does not ask for within a TTL, from when it may, is free: it may not know of
// it, and would keep it for as long as it lives.
func (l *Table) SessionResumed(a *table.Step, s *Requester) {
	l.StopHandover(s)
	l.abandon(a, s)
	if s.bySeq.First == nil {
		return
	}
	s.handover.from, s.handover.until = s.bySeq.First.seq, table.Later(max(s.Alone, a.Clock), s.TTL)
	l.continueHandover(a, s)
}

// inheritHold hands one hold to the next process.
func (l *Table) inheritHold(a *table.Step, r *request) {
	l.changingRequest(r)
	more := r.fill()
	more.under = nil // what was asked for in its context was asked for by nobody who is left
	// One that is ending has its timer already.
	if !more.ending {
		l.arm(r, r.unaskedUntil())
	}
	for p := range r.places() {
		k := p.lock
		if p.shared && k.holder.next != nil {
			continue // readers who are together have one token
		}
		p.token, p.since = k.draw(a), a.Wall
		k.unseat(p)
		k.seat(p) // behind those with lower tokens
		l.observed(a, k)
	}
}

// unaskedUntil returns when an inherited hold is free: if nobody has asked for it in time, or sooner
// if somebody wanted it back.
func (r *request) unaskedUntil() uint64 {
	s := r.session
	if wanted := r.detail().wanted; wanted != 0 {
		return min(s.handover.until, max(s.Alone, wanted))
	}
	return s.handover.until
}

// orphaned reports whether a hold is still that of a process before.
func (r *request) orphaned() bool { return command.BootOf(r.seq) != r.session.Boot }

// inherited returns the hold that s has since before it was resumed and that c asks for
// in the same way, unless it was asked for since: then, as ever, who asks again stands in
// line behind himself. One that is ending is nobody's any more.
func (l *Table) inherited(s *Requester, c *command.Acquire) *request {
	if s.Boot == 0 {
		return nil
	}
	k := l.lookup(c.Space, c.Name)
	if k == nil {
		return nil
	}
	for r := k.holder; r != nil; r = r.next {
		if r.session == s && r.orphaned() && !r.detail().ending && r.answers(c) {
			return r
		}
	}
	return nil
}

// answers reports whether a hold is what c asks for: the same names and permits, in the
// same way.
func (r *request) answers(c *command.Acquire) bool {
	more := r.detail()
	var others []string
	for p := range r.places() {
		if p != r {
			others = append(others, p.lock.name)
		}
	}
	return r == r.whole() && r.shared == c.Shared && uint64(len(more.slots)) == c.Permits && slices.Equal(others, c.More)
}

// reclaim answers an Acquire with a hold that the session has already, which goes by the
// name of this Acquire from now on.
func (l *Table) reclaim(a *table.Step, r *request, c *command.Acquire) command.Result {
	more := r.detail()
	was := uint64(len(more.label) + len(more.value))
	will := uint64(len(c.Label) + len(c.Value))
	if will > was && l.bytes-was+will > l.limit.RequestBytes {
		return table.Full(command.BoundRequestBytes, requestBytes, l.limit.RequestBytes)
	}
	l.changingRequest(r)
	if r.awaitsHandover() {
		l.inheritHold(a, r)
		more = r.more
	}
	l.untie(r)
	l.disarm(more)
	for p := range r.places() {
		p.seq = a.Seq
	}
	more.label, more.value, more.lockDelay = c.Label, table.Clone(c.Value), c.LockDelay
	l.tie(r)
	r.session.enlist(r)
	if c.MaxHold > 0 {
		l.arm(r, table.Later(a.Clock, c.MaxHold))
	}
	if more.wanted != 0 { // the process before was asked, and this one has to know
		l.remind(a, r)
	}
	l.observed(a, r.lock)
	return r.taken()
}
