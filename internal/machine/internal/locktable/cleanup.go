package locktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

func inSession(r *request) *table.Links[request] { return &r.siblings }

// enlist puts a request in its place in Requester.bySeq, which is at or near the end.
func (s *Requester) enlist(r *request) {
	var next *request
	for o := s.bySeq.Last; o != nil && o.seq > r.seq; o = o.siblings.Prev {
		next = o
	}
	if next == nil {
		s.bySeq.Push(r, inSession)
		return
	}
	r.siblings = table.Links[request]{Prev: next.siblings.Prev, Next: next}
	next.siblings.Prev = r
	if r.siblings.Prev == nil {
		s.bySeq.First = r
	} else {
		r.siblings.Prev.siblings.Next = r
	}
}

// drop removes a hold or a wait that is void.
func (l *Table) drop(a *table.Step, r *request) {
	if r.held() {
		l.free(a, r, r.session.Crashed)
		return
	}
	l.withdraw(r)
	l.settle(a, r)
}

// CleanUp removes the holds and waits of an ended session for as long as more allows another one. It
// reports whether none is left.
func (l *Table) CleanUp(a *table.Step, s *Requester, more func() bool) (finished bool) {
	for s.bySeq.First != nil {
		if !more() {
			return false
		}
		told := len(a.Out.Events)
		l.drop(a, s.bySeq.First)
		a.Spent[table.WorkCleanup] += len(a.Out.Events) - told // one release may admit many readers
	}
	return true
}

// purgeDepth is how many holders, and how many waiters, purge looks at.
const purgeDepth = 64

// purge removes the void holds and waits of a name, ahead of their cleanup.
func (l *Table) purge(a *table.Step, space command.Space, name string) {
	if len(l.resumed) == 0 && !l.sessions.CleaningUp() {
		return
	}
	k := l.lookup(space, name)
	if k == nil {
		return
	}
	var left []*request
	for _, r := range []*request{k.first, k.holder} {
		for n := 0; r != nil && n < purgeDepth; n, r = n+1, r.next {
			if r.void() {
				left = append(left, r.whole())
			}
		}
	}
	for _, r := range left {
		if r.session.requests[r.seq] == r { // a grant may have removed it meanwhile
			l.drop(a, r)
			a.Spent[table.WorkCleanup]++
		}
	}
}

// PurgeContended purges the names with the longest queues.
func (l *Table) PurgeContended(a *table.Step) {
	for i := range l.names {
		for _, k := range l.names[i].ranked.Smallest(a.Allowed/8 + 1) {
			if k.use.line == 0 {
				continue
			}
			if a.Allowed != 0 && a.Spent[table.WorkCleanup] >= a.Allowed {
				return
			}
			l.purge(a, k.space, k.name)
		}
	}
}

// TrimIdle forgets idle names beyond the limit: after it was lowered, or behind resized semaphores.
func (l *Table) TrimIdle(a *table.Step) {
	for i := range l.names {
		for n := &l.names[i]; l.evictable(n) > l.limit.Idle && a.Spend(table.WorkEvict); {
			l.evictOldest(n)
		}
	}
}

func (l *Table) tooManyIdle() bool {
	return max(l.names[0].idle.n, l.names[1].idle.n, l.evictable(&l.names[2])) > l.limit.Idle
}
