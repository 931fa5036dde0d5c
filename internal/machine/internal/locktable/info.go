package locktable

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// tryInfo is how many holders and waiters the answer of a failed Try names; N counts all
// who wait.
const tryInfo = 16

// everybody is more than any lock has holders or waiters.
const everybody = 1<<32 - 1

// info describes a lock at a cluster time, with at most as many holders and as many
// waiters.
func (k *lock) info(now uint64, most uint32) command.LockInfo {
	info := command.LockInfo{
		Name: k.name, Last: k.last, Permits: uint64(k.permits), Held: uint64(k.held), Waiting: uint64(k.waiting),
		Holders: owners(k.holder, min(k.held, most)), Waiters: owners(k.first, min(k.waiting, most)),
	}
	if k.use != nil {
		info.Usage = k.use.Usage
		if k.holder == nil && k.use.vacant != 0 {
			info.Free = now - k.use.vacant
		}
	}
	if delay := k.delay(); delay != nil {
		_, end := delay.ends()
		info.Delay = max(end, now) - now
	}
	return info
}

// owners describes those who have a lock, or wait for it, from the first on: as many as fit
// in an answer, because 10 000 labels of 1 KiB do not.
func owners(r *request, n uint32) []command.Owner {
	if n == 0 {
		return nil
	}
	all := make([]command.Owner, 0, n)
	for size := 0; len(all) < int(n) && size < listBytes; r = r.next {
		all = append(all, r.owner())
		size += ownerSize(&all[len(all)-1])
	}
	return all
}

// owner describes a holder or a waiter. The value of a candidate is not told before it leads.
func (r *request) owner() command.Owner {
	d := r.detail()
	o := command.Owner{
		Node: r.session.OpenedBy.Node, Label: d.label, Hold: r.ref(), Token: r.token, Since: r.since,
		Permits: uint64(len(d.slots)), Shared: r.shared, Ending: d.ending,
	}
	if r.held() {
		o.Value = d.value
	}
	return o
}

// Query answers QueryLock at a cluster time.
func (l *Table) Query(q *command.Query, now uint64) command.Result {
	k := l.lookup(q.Space, q.Name)
	if k == nil {
		r := command.Result{Code: command.NotFound}
		if n := l.of(q.Space); n != nil {
			r.Token = n.floor // it may have been forgotten: no token of it is larger
		}
		return r
	}
	if k.holder != nil && k.holder.session.Ended {
		return command.Result{Code: command.Busy}
	}
	most := uint32(everybody)
	if q.Limit > 0 && q.Limit < uint64(most) {
		most = uint32(q.Limit)
	}
	info := k.info(now, most)
	return command.Result{Token: k.last, N: uint64(k.waiting), Body: command.Encode(&info)}
}

// QueryWait says what an Acquire has become. It is asked instead of sending the Acquire
// again: a copy is answered with what the first one was, which stays Queued for ever.
func (l *Table) QueryWait(s *Requester, q *command.Query) command.Result {
	r := s.request(q.Space, q.Name, q.Seq)
	switch {
	case r == nil:
		if n := s.notes[q.Seq]; n.What == command.NoteTooMany {
			return command.Result{Code: command.TooMany, N: n.N}
		}
		return command.Result{Code: command.NotFound}
	case r.held():
		return r.taken()
	}
	place := uint64(1)
	for p := r.ahead(); p != nil && place != q.Limit; p = p.ahead() {
		place++
	}
	return command.Result{Code: command.Queued, N: place}
}

// In a snapshot a lock stands with its holders and its line, and a request refers to its
// session by id. So sessions are read first. A request for several locks stands at each of
// them, and what is read of it at the second is joined to what was read at the first:
//
//	a: held by s1/7 (together)        -> a new request, tied to s1
//	b: held by s1/7 (together)        -> one more place of it
//
// What follows from the rest is not written: the wait graph, the timers and their order, who is
// idle, and all sums. So it cannot be wrong in a snapshot that is read.

// Fields codes the names, each with those who have it and those in line. Requests are
// coded here and not with their sessions, because their order in the line is part of the
// state.
func (l *Table) Fields(k *codec.Coder) {
	for i := range l.names {
		l.names[i].Fields(k, l, command.Space(i+1))
	}
	for i := range l.names {
		k.Uint64((*uint64)(&l.names[i].floor))
	}
	if k.Reading && k.Err == nil {
		l.hangAll()
	}
}

// hangAll rebuilds the wait graph, and the order of the requests of each session, once all holds are known.
func (l *Table) hangAll() {
	l.sessions.Each(func(s *Requester) {
		for _, seq := range table.SortedKeys(s.requests) {
			r := s.requests[seq]
			if s.enlist(r); !r.held() {
				l.hang(r)
			}
		}
	})
}

// write codes a lock, then those who have it and those in line, in their order.
func (k *lock) write(c *codec.Coder) {
	k.header(c)
	c.Count(int(k.held))
	for h := k.holder; h != nil; h = h.next {
		h.Fields(c, nil)
	}
	c.Count(int(k.waiting))
	for r := k.first; r != nil; r = r.next {
		r.Fields(c, nil)
	}
}

// header codes what a lock is without its holders and its line, and returns its lock delay as [lock.delayed] does.
func (k *lock) header(c *codec.Coder) (freeAt uint64, kept []share) {
	var permits uint64
	var use usage
	freeAt, kept = k.delayed()
	permits = uint64(k.permits)
	if k.use != nil {
		use = *k.use
	}
	c.String(&k.name)
	c.Uint64((*uint64)(&k.last))
	c.Uint64(&freeAt)
	c.Uint64(&permits)
	use.Fields(c)
	if c.Has(version.Fifth) {
		codec.List(c, &kept)
	}
	if !c.Reading {
		return freeAt, kept
	}
	if permits > command.MaxPermits {
		c.Fail("permits")
	}
	k.permits = uint16(permits)
	if use != (usage{}) {
		k.use = new(use) // a copy, so that writing allocates nothing
	}
	return freeAt, kept
}

// read reads one lock and ties it to the sessions, which are read before the locks.
func (l *Table) read(c *codec.Coder, space command.Space) {
	var head lock
	freeAt, kept := head.header(c)
	if c.Err != nil || l.lookup(space, head.name) != nil {
		c.Fail("lock")
		return
	}
	k := l.named(space, head.name)
	k.last, k.permits = head.last, head.permits
	if head.use != nil {
		k.use = head.use
		l.of(space).ranked.Push(k)
	}
	l.postpone(k, freeAt, kept...)
	for range c.Count(0) { // a request in the wrong list stands nowhere, and Check refuses the state
		if r := l.readRequest(c, k); r != nil && r.held() {
			k.seat(r)
		}
	}
	for range c.Count(0) {
		if r := l.readRequest(c, k); r != nil && !r.held() {
			k.join(r)
		}
	}
	l.rank(k)
	if k.unused() {
		l.used(k)
		l.of(space).idle.push(k)
	}
}

// readRequest reads a request, or one more place of one that is for several locks: those
// come in the order of their names, as its places are.
func (l *Table) readRequest(c *codec.Coder, k *lock) *request {
	r := &request{lock: k}
	together := r.Fields(c, l)
	if c.Err != nil || r.session == nil {
		c.Fail("hold or wait of no session")
		return nil
	}
	first := r.session.requests[r.seq]
	switch {
	case first == nil:
		if together {
			r.fill().places = []*request{r}
			if !r.held() {
				l.together++
			}
		}
		l.tie(r)
	case together && first.detail().places != nil && first.held() == r.held():
		l.disarm(r.detail())
		r.more = first.more
		r.more.places = append(r.more.places, r)
		l.requests++
	default:
		c.Fail("one request twice")
		return nil
	}
	return r
}

// Fields codes a request; l, needed for reading only, knows the sessions.
func (r *request) Fields(c *codec.Coder, l *Table) (together bool) {
	var id command.SessionID
	var due uint64
	d := *r.detail()
	if !c.Reading {
		id = r.session.ID
	}
	if d.timer != nil {
		due = d.timer.at
	}
	together = d.places != nil
	c.Uint64((*uint64)(&id))
	c.Uint64(&r.seq)
	c.Uint64((*uint64)(&r.token))
	c.Int64(&r.since)
	c.Uint64(&r.from)
	c.Bool(&r.shared)
	c.String(&d.label)
	c.Bytes(&d.value)
	codec.List(c, &d.lineage)
	c.Uint64(&d.lockDelay)
	c.Uint64(&d.score)
	c.Uint64(&d.maxHold)
	codec.Uint64s(c, &d.slots)
	c.Uint64(&due)
	c.Uint64(&d.wanted)
	c.String(&d.reason)
	c.Bool(&d.ending)
	c.Bool(&together)
	if c.Reading {
		r.session = l.sessions.Known(id)
		r.restore(l, &d, due)
	}
	return together
}

// restore keeps the details that were read, if there are any, and sets the timer of a
// hold again.
func (r *request) restore(l *Table, d *details, due uint64) {
	d.value = table.Clone(d.value)
	plain := d.label == "" && d.value == nil && d.lineage == nil && d.slots == nil
	if plain && d.lockDelay == 0 && d.score == 0 && d.maxHold == 0 && due == 0 {
		return
	}
	r.more = new(*d) // a copy, so that a plain request allocates nothing
	if due != 0 && r.session != nil {
		l.arm(r, due)
	}
}
