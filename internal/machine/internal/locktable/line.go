package locktable

import (
	"cmp"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// A line in action, with the tokens that are given:
//
//	a and b read                    1, both: readers who are together are one generation
//	C asks to write                 and waits
//	d asks to read                  and waits behind C, or readers who come and go would keep C out
//	a and b let go                  C writes under 2
//	e asks to read, F to write      and wait
//	C lets go                       d and e read under 3; F waits
//
// A resource that compares tokens refuses a and b from the moment at which C has written to it.

// join puts r in line, behind all that are not of a lower score, and returns its place.
// Outside Byzantine mode only candidates of elections have scores, so for all others that is
// the end, and costs one look.
func (k *lock) join(r *request) uint64 {
	place := uint64(k.waiting) + 1
	var next *request
	for w := k.tail(); w != nil && w.detail().score < r.detail().score; w = w.ahead() {
		next = w
		place--
	}
	k.insert(r, next)
	return place
}

// insert puts r in line before another one, or last if that is nil.
func (k *lock) insert(r, next *request) {
	r.link(&k.first, next)
	k.waiting++
}

// leave takes r out of the line.
func (k *lock) leave(r *request) {
	r.unlink(&k.first)
	k.waiting--
}

// tail returns the last in line, or nil.
func (k *lock) tail() *request {
	if k.first == nil {
		return nil
	}
	return k.first.prev
}

// ahead returns the wait that stands before r, or nil.
func (r *request) ahead() *request {
	if r == r.lock.first {
		return nil
	}
	return r.prev
}

// link puts r into a line, or among holders: before next, or last if that is nil. The first of
// them keeps the way to the last.
func (r *request) link(first **request, next *request) {
	if r.next = next; *first == nil {
		*first, r.prev = r, r
		return
	}
	after := cmp.Or(next, *first)
	r.prev, after.prev = after.prev, r
	if next == *first {
		*first = r
	} else {
		r.prev.next = r
	}
}

// unlink undoes link.
func (r *request) unlink(first **request) {
	cmp.Or(r.next, *first).prev = r.prev
	if r == *first {
		*first = r.next
	} else {
		r.prev.next = r.next
	}
	r.prev, r.next = nil, nil
}

// permits is how many of a semaphore a request is for.
func (r *request) permits() uint16 {
	if r.more == nil {
		return 0
	}
	return uint16(len(r.more.slots))
}

// seat puts r behind those who have the lock.
func (k *lock) seat(r *request) {
	k.held++
	k.given += r.permits()
	r.link(&k.holder, nil)
}

// unseat takes r from among those who have the lock.
func (k *lock) unseat(r *request) {
	k.held--
	k.given -= r.permits()
	r.unlink(&k.holder)
}

// fits reports whether there is room for r beside the holders and the shares that a lock delay
// keeps taken. Nobody fits while a lock delay closes the whole name.
func (k *lock) fits(r *request) bool {
	switch closed, kept := k.delayed(); {
	case closed != 0:
		return false
	case k.holder == nil && len(kept) == 0:
		return true
	case k.space == command.SpaceSemaphore:
		return int(k.given)+len(kept)+len(r.more.slots) <= int(k.permits)
	}
	return r.shared && (k.holder == nil || k.holder.shared)
}

// ready reports whether r is first in every line that it stands in, and fits in
// everywhere: several locks are taken in one step or not at all. Whoever took them one by
// one could meet another who does so in another order, and both would wait for ever.
func (r *request) ready() bool {
	if r.void() {
		return false
	}
	for p := range r.places() {
		if p.lock.first != p || !p.lock.fits(p) {
			return false
		}
	}
	return true
}

// grant gives a lock to the first in line for as long as there is room for them. It is
// the only place where a lock changes hands, so L1 and L2 are kept here or nowhere.
//
// A session that is overdue but open is granted as any other: it looks at its own
// deadline before it believes. Were it passed over, it could renew a moment later, and
// would wait in no line for ever.
//
// asking is the request that has the answer of this command for its news, if any.
func (l *Table) grant(a *table.Step, k *lock, asking *request) {
	var free numbering
	for k.first != nil {
		r := k.first.whole()
		if r.void() && r.detail().places == nil { // one for several locks is left to the cleanup
			l.withdraw(r)
			continue
		}
		if !r.ready() {
			return
		}
		l.changingRequest(r)
		if k.space == command.SpaceSemaphore {
			free.choose(k, r.more.slots)
		}
		for p := range r.places() {
			l.admit(a, p, r != asking)
		}
		l.begin(a, r)
		if r != asking {
			res := r.taken()
			r.session.BeforeWrite()
			r.session.Grants++
			a.Emit(command.Event{Kind: command.EventGranted, Session: r.session.ID, Seq: r.seq, Token: r.token, Name: r.lock.name, Body: res.Body})
		}
		l.observed(a, k)
	}
}

// admit makes a hold of a wait. Readers who are together have one token, which is that of
// their generation; everybody else takes the next one. A writer after them has a larger
// one than each of them, which is all that a fence asks for.
func (l *Table) admit(a *table.Step, r *request, waited bool) {
	k := r.lock
	k.leave(r)
	if waited {
		l.used(k).waited(a, r)
		l.rank(k)
	}
	if k.use != nil {
		k.use.occupied(a, k)
	}
	if k.holder == nil || k.space == command.SpaceSemaphore {
		k.draw(a)
	}
	r.token, r.since, r.from = k.last, a.Wall, a.Clock
	k.seat(r)
}

// draw gives the lock its next token: consecutive within an incarnation, and above all of
// the incarnations before (L2).
func (k *lock) draw(a *table.Step) command.Token {
	k.last = command.Token(a.NextAfter(uint64(k.last)))
	return k.last
}

// begin does what is done once for a hold, however many locks it has.
func (l *Table) begin(a *table.Step, r *request) {
	r.session.waits--
	if r.more == nil {
		return
	}
	l.unhang(r)
	l.bytes -= refSize * uint64(len(r.more.lineage))
	r.more.lineage = nil // only a wait is searched for what it hangs under
	if r.more.places != nil {
		l.together--
	}
	if r.more.maxHold > 0 {
		l.arm(r, table.Later(a.Clock, r.more.maxHold))
	}
}

// observed tells those who watch an election how it stands. Locks and semaphores change
// too often for that.
func (l *Table) observed(a *table.Step, k *lock) command.Rev {
	if k.space != command.SpaceElection {
		return 0
	}
	info := command.LeaderInfo{Epoch: k.last, Vacant: k.holder == nil}
	if r := k.holder; r != nil {
		info.Node, info.Value = r.session.OpenedBy.Node, r.detail().value
	}
	e := command.Event{Kind: command.EventLeader, Name: k.name, Token: k.last, Last: true, Body: command.Encode(&info)}
	e.Rev = a.Publish(e)
	l.keep(e)
	return e.Rev
}

// Permits of a semaphore have numbers. With three of them:
//
//	a takes 2                       0 and 1, under token 1
//	b takes 1                       2, under token 2
//	c asks for 2, d for 1           and wait
//	b lets go                       d waits all the same: c is first, and would never get two
//	a lets go                       c has 0 and 1 under 3, d has 2 under 4
//
// So a resource that is used under a permit compares the tokens of that number alone.

// numbering knows which numbers of permits are taken while others are given out. That is looked up
// once for all who are granted by one command, who may be ten thousand.
type numbering struct {
	taken []uint64 // a bit for each
	next  uint64   // all below it are taken
}

func (n *numbering) has(slot uint64) bool {
	return slot/64 < uint64(len(n.taken)) && n.taken[slot/64]>>(slot%64)&1 == 1
}

// choose fills slots with the lowest numbers that nobody has. A number is what a resource
// can tell the holders of one semaphore apart by, so it belongs to one hold at a time.
func (n *numbering) choose(k *lock, slots []uint64) {
	if n.taken == nil {
		n.taken = make([]uint64, k.permits/64+1)
		take := func(s uint64) {
			if s < uint64(k.permits) { // after a Resize there may be others, which nobody gets
				n.taken[s/64] |= 1 << (s % 64)
			}
		}
		for h := k.holder; h != nil; h = h.next {
			for _, s := range h.more.slots {
				take(s)
			}
		}
		_, kept := k.delayed()
		for _, s := range kept {
			take(s.slot)
		}
	}
	for i := range slots {
		for n.has(n.next) {
			n.next++
		}
		slots[i] = n.next
		n.next++
	}
}

// Resize changes how many permits a semaphore has. Waits for more than that would stop
// the line for ever, so they are turned away. What is held stays held: where that is more
// than there are now, nobody is granted until enough were given back.
func (l *Table) Resize(a *table.Step, c *command.Resize) command.Result {
	if why := command.NameProblem(c.Name); why != "" {
		return table.Invalid("resize: " + why)
	}
	if c.Permits == 0 || max(c.Permits, c.First) > command.MaxPermits {
		return table.Invalid("resize: a semaphore has 1 to 10 000 permits")
	}
	l.purge(a, command.SpaceSemaphore, c.Name)
	k := l.inUse(command.SpaceSemaphore, c.Name)
	if u := l.used(k); u.first == 0 {
		u.first = cmp.Or(uint64(k.permits), c.First)
	}
	if a.ClusterVersion >= version.Third && uint64(k.permits) != c.Permits {
		known := k.use.had(c.First)
		k.use.remember(k.permits)
		if known { // the caller's handle survives any number of its own resizes
			k.use.remember(uint16(c.First))
		}
	}
	l.setPermits(a, k, c.Permits)
	return command.Result{N: c.Permits}
}

// setPermits sets the size of a semaphore that inUse has returned, and rests it.
func (l *Table) setPermits(a *table.Step, k *lock, permits uint64) {
	k.permits = uint16(permits)
	for r := k.first; r != nil; {
		// Read first, because withdraw cuts it.
		next := r.next
		if tooMany := uint64(len(r.more.slots)) > permits; tooMany && r.void() {
			l.withdraw(r)
		} else if tooMany {
			l.withdraw(r)
			r.session.note(r.seq, command.Note{What: command.NoteTooMany, N: permits})
			a.Emit(command.Event{Kind: command.EventTurnedAway, Session: r.session.ID, Seq: r.seq, N: permits})
		}
		r = next
	}
	l.grant(a, k, nil)
	l.rest(k)
}
