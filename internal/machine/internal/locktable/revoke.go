package locktable

import (
	"cmp"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// Only the holder frees a name early. Whoever else wants it free marks the hold as
// ending: its owner is told, by an event and by every answer to a renewal, and it is
// free when the owner gives it back, or when the cluster clock passes the session's
// deadline as it stood at the mark, because no belief of the owner outlasts that. Later
// renewals do not move it.
//
// To free it by force after a second would be no order but a hope. A is renewed at 0 and cut
// off at 1; an operator revokes, and B is granted at 2; A, who has heard of nothing, believes
// and writes until its own deadline, 7 s later. Whoever wants that all the same has
// Revoke.Unsafe, and only fences protect.

// timer is what time will do: end a lock's delay, mark a hold as ending, or free one that
// is marked.
type timer struct {
	at    uint64   // cluster time, ns
	lock  *lock    // of a hold of several, the first
	hold  *request // nil for a delay
	place int      // in Table.timers
}

// Less orders timers that ring at one instant by what they are for, since the order in
// which they were set does not survive a snapshot.
func (x *timer) Less(y *timer) bool {
	return cmp.Or(
		cmp.Compare(x.at, y.at), cmp.Compare(x.lock.space, y.lock.space), cmp.Compare(x.lock.name, y.lock.name),
		cmp.Compare(x.session(), y.session()), cmp.Compare(x.seq(), y.seq()),
	) < 0
}

func (x *timer) SetIndex(i int) { x.place = i }

// session and seq name the hold of a timer; 0 for a delay.
func (x *timer) session() command.SessionID {
	if x.hold == nil {
		return 0
	}
	return x.hold.session.ID
}

func (x *timer) seq() uint64 {
	if x.hold == nil {
		return 0
	}
	return x.hold.seq
}

// arm sets the one timer of a hold.
func (l *Table) arm(r *request, at uint64) {
	l.changingRequest(r)
	more := r.fill()
	l.disarm(more)
	more.timer = &timer{at: at, lock: r.lock, hold: r}
	l.timers.Push(more.timer)
}

func (l *Table) disarm(more *details) {
	if more.timer != nil {
		l.timers.Remove(more.timer.place)
		more.timer = nil
	}
}

// Next returns the cluster time at which something is due.
func (l *Table) Next() (uint64, bool) {
	if l.tooManyIdle() {
		return 0, true
	}
	if len(l.timers) == 0 {
		return 0, false
	}
	return l.timers[0].at, true
}

// Due does what time does to locks and holds. An orphan is freed without a note, whether it was
// ending or not: the process that would have to confirm that is gone.
func (l *Table) Due(a *table.Step) {
	l.TrimIdle(a)
	for len(l.timers) > 0 && l.timers[0].at <= a.Clock && a.Spend(table.WorkLockTimers) {
		switch x := l.timers[0]; {
		case x.hold == nil: // a lock delay is over, or a part of it
			l.endDelay(a, x.lock, a.Clock)
		case x.hold.session.Ended:
			l.drop(a, x.hold)
		case x.hold.awaitsHandover() && !x.hold.more.ending && x.hold.unaskedUntil() > a.Clock: // a timer of the process before
			l.arm(x.hold, x.hold.unaskedUntil())
		case x.hold.orphaned(): // of a process before, and the present one has not asked for it
			x.hold.session.BeforeWrite()
			delete(x.hold.session.notes, x.hold.seq) // nobody would confirm them
			l.free(a, x.hold, true)
		case x.hold.more.ending: // its owner had its time
			l.take(a, x.hold)
		default: // it has lasted for its MaxHold, or was asked back so long ago
			l.mark(a, x.hold, x.hold.more.reason)
		}
	}
}

const (
	// MaxNotes is how many requests of one session its owner may have to be told of at one
	// time: they are in the answer to every renewal.
	MaxNotes = 4096
	second   = 1_000_000_000
)

// mark makes a hold end: at the deadline that its session has now, if its owner does not
// give it back before. Where that has been told of very many already it waits its turn.
func (l *Table) mark(a *table.Step, r *request, reason string) {
	if len(r.session.notes) >= MaxNotes {
		l.arm(r, table.Later(a.Clock, second))
		return
	}
	l.arm(r, max(r.session.Deadline, a.Clock))
	r.more.ending = true
	r.session.note(r.seq, command.Note{What: command.NoteEnding})
	a.Emit(command.Event{Kind: command.EventRevoked, Session: r.session.ID, Seq: r.seq, N: 1, Body: []byte(reason)})
}

// take frees a hold without its owner, who may not know yet: a notice of its grant can be
// on the way for longer than any deadline. So a note stays until it confirms, or it would
// believe to have what is gone when the grant reaches it at last.
func (l *Table) take(a *table.Step, r *request) {
	l.free(a, r, true)
	r.session.note(r.seq, command.Note{What: command.NoteGone})
}

// Revoke asks for a name back, or takes it. It is refused as a whole where it would give
// one session more notes than a renewal can carry. From cluster version 4 on, Unsafe also ends the
// lock delay of a name without holders, and from version 5 on that of any name.
func (l *Table) Revoke(a *table.Step, c *command.Revoke) command.Result {
	if len(c.Reason) > command.MaxLabel {
		return table.Invalid("revoke: reason is longer than 1 KiB")
	}
	l.purge(a, c.Space, c.Name)
	k := l.lookup(c.Space, c.Name)
	holds := k.revoked(c)
	fifth := a.ClusterVersion >= version.Fifth
	wholeName := c.Token == 0 && len(c.Holds) == 0
	endsDelay := c.Unsafe && k != nil && k.delay() != nil && (wholeName || fifth && c.Token == command.DelayOnly)
	if len(holds) == 0 {
		if endsDelay && a.ClusterVersion >= version.Fourth {
			l.endDelay(a, k, 1<<64-1)
			return command.Result{Token: k.last}
		}
		return command.Result{Code: command.NotFound}
	}
	more := map[command.SessionID]int{} // notes: of a lock with many readers a session has some
	for _, r := range holds {
		s := r.session
		if _, noted := s.notes[r.seq]; noted {
			continue
		}
		if more[s.ID]++; len(s.notes)+more[s.ID] > MaxNotes {
			return table.Full(command.NoBound, "holds of one session that are being revoked", MaxNotes)
		}
	}
	for _, r := range holds {
		l.demand(a, r, c)
	}
	if endsDelay && fifth {
		l.endDelay(a, k, 1<<64-1)
	}
	return command.Result{Token: k.last, N: uint64(len(holds))}
}

// revoked returns the holds that c is for. k may be nil.
func (k *lock) revoked(c *command.Revoke) (holds []*request) {
	if k == nil {
		return nil
	}
	named := map[command.HoldRef]bool{}
	for _, ref := range c.Holds {
		named[ref] = true
	}

	for h := k.holder; h != nil; h = h.next {
		meant := (c.Token == 0 || h.token == c.Token) && (len(named) == 0 || named[h.ref()])
		if meant && !h.session.Ended {
			holds = append(holds, h.whole())
		}
	}
	return holds
}

// demand revokes one hold. One that is ending already is freed earlier by force alone.
func (l *Table) demand(a *table.Step, r *request, c *command.Revoke) {
	l.changingRequest(r)
	switch {
	case c.Unsafe:
		r.fill().lockDelay = 0 // at once
		l.take(a, r)
		a.Emit(command.Event{Kind: command.EventRevoked, Session: r.session.ID, Seq: r.seq, N: 1, Body: table.Clone([]byte(c.Reason))})
	case r.detail().ending:
	case c.Grace == 0:
		l.mark(a, r, c.Reason)
	default:
		more, at := r.fill(), table.Later(a.Clock, c.Grace)
		if more.wanted == 0 || more.wanted > at {
			more.wanted, more.reason = at, c.Reason
		}
		l.remind(a, r)
	}
}

// remind tells the owner of a hold that it is wanted back, and marks it as ending then.
func (l *Table) remind(a *table.Step, r *request) {
	at := r.more.wanted
	if r.orphaned() { // it is free then, so the process before must have stopped
		at = max(at, r.session.Alone)
	}
	if x := r.more.timer; x == nil || x.at > at { // its longest time may be over sooner
		l.arm(r, at)
	}
	a.Emit(command.Event{Kind: command.EventRevoked, Session: r.session.ID, Seq: r.seq, Body: []byte(r.more.reason)})
}

// Transfer makes a candidate the next leader and ends the hold of the present one. The
// change of place comes first: when the hold ends, the first in line is the one.
func (l *Table) Transfer(a *table.Step, c *command.Transfer) command.Result {
	l.purge(a, command.SpaceElection, c.Name)
	k := l.lookup(command.SpaceElection, c.Name)
	if k == nil {
		return command.Result{Code: command.NotFound}
	}
	if h := k.holder; h != nil && h.session.OpenedBy.Node == c.Node {
		return command.Result{Token: h.token}
	}
	r := k.first
	for r != nil && (r.void() || r.session.OpenedBy.Node != c.Node) {
		r = r.next
	}
	if r == nil {
		return command.Result{Code: command.NotFound}
	}
	l.changing(k)
	k.leave(r)
	r.fill().score = 1<<64 - 1 // nobody who comes later overtakes it
	k.insert(r, k.first)       // nor does whoever an earlier transfer was for
	if h := k.holder; h != nil && !h.detail().ending {
		l.mark(a, h, "leadership goes to "+c.Node)
	}
	return command.Result{Token: k.last, N: 1, Rev: a.LastRev}
}

// A recall asks for a retained lock back (protocol 39). Unlike a revocation it has no deadline, because
// a caller may be using the lock.

// takeRetainMark removes a request for retention from c, and reports whether it had a valid one.
func takeRetainMark(a *table.Step, c *command.Acquire) bool {
	if a.ClusterVersion < version.Third || c.Space != command.SpaceLock || string(c.Value) != command.ValueRetain {
		return false
	}
	c.Value = nil
	return !c.Shared && len(c.More) == 0
}

// retain marks a new hold as retained, unless half of a limit that it counts against is used.
func (l *Table) retain(a *table.Step, r *request) bool {
	bytes := l.bytes + uint64(len(command.ValueRetained))
	if l.requests+l.delays > l.limit.Requests/2 || bytes > l.limit.RequestBytes/2 || l.memoryHalfUsed() {
		return false
	}
	r.fill().value, l.bytes = []byte(command.ValueRetained), bytes
	return true
}

func (r *request) retained(a *table.Step) bool {
	return a.ClusterVersion >= version.Third && r.lock.space == command.SpaceLock && string(r.detail().value) == command.ValueRetained
}

func (l *Table) endRetention(r *request) {
	l.changingRequest(r)
	l.bytes -= uint64(len(r.more.value))
	r.more.value = nil
}

// recallAll recalls the retained locks among the names of c.
func (l *Table) recallAll(a *table.Step, c *command.Acquire) {
	l.recallOne(a, l.lookup(c.Space, c.Name))
	for _, name := range c.More {
		l.recallOne(a, l.lookup(c.Space, name))
	}
}

// recallOne tells the owner of a retained lock that it is wanted, by an event and in the answers to its
// renewals. The hold is an ordinary one from then on. A session without room for the note gets the
// event again with each further request.
func (l *Table) recallOne(a *table.Step, k *lock) {
	if k == nil || k.holder == nil || !k.holder.retained(a) || k.holder.session.Ended {
		return
	}
	r, s := k.holder, k.holder.session
	a.Emit(command.Event{Kind: command.EventRecalled, Session: s.ID, Seq: r.seq})
	if _, noted := s.notes[r.seq]; !noted && !r.orphaned() {
		if len(s.notes) >= MaxNotes {
			return
		}
		s.note(r.seq, command.Note{What: command.NoteRecalled})
	}
	l.endRetention(r)
}
