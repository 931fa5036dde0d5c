package locktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// requestBytes says what the bound of bytes is about.
const requestBytes = "bytes of labels and values of locks and elections"

// refSize is charged for each hold in a lineage: the reference, and the place that the
// wait takes among those under that hold.
const refSize = 32

// size is what a request takes beside its record. What a wait has to know of its lineage
// goes when it is granted.
func (r *request) size() uint64 {
	if r.more == nil {
		return 0
	}
	return uint64(len(r.more.label)+len(r.more.value)+8*len(r.more.slots)) + refSize*uint64(len(r.more.lineage))
}

// refuse answers what is not even let into the line, with a Code other than OK. It
// makes no record of the name: a name that was only refused must not push another one,
// which somebody did use, out of the idle.
func (l *Table) refuse(now uint64, c *command.Acquire) command.Result {
	if c.Space == command.SpaceSemaphore && c.Permits > c.Limit && l.lookup(c.Space, c.Name) == nil {
		return command.Result{Code: command.TooMany, N: c.Limit}
	}
	if r := l.refuseAt(now, c, c.Name); r.Code != command.OK {
		return r
	}
	for _, name := range c.More {
		if r := l.refuseAt(now, c, name); r.Code != command.OK {
			return r
		}
	}
	// A delay outlives the session whose hold it follows: sessions that lock and crash
	// in turn would leave any number of them if they did not count.
	if l.requests+l.delays+uint64(len(c.More)) >= l.limit.Requests {
		return table.Full(command.BoundRequests, "holds and waits of locks and elections", l.limit.Requests)
	}
	more := uint64(len(c.Label)+len(c.Value)) + 8*c.Permits + refSize*uint64(len(c.Lineage))
	if more > 0 && l.bytes+more > l.limit.RequestBytes {
		return table.Full(command.BoundRequestBytes, requestBytes, l.limit.RequestBytes)
	}
	return command.Result{}
}

// refuseAt looks at one of the names that are asked for.
func (l *Table) refuseAt(now uint64, c *command.Acquire, name string) command.Result {
	k := l.of(c.Space).find(name)
	if k == nil {
		return command.Result{}
	}
	if c.Space == command.SpaceSemaphore {
		has := uint64(k.permits)
		if c.Limit != has && !k.use.had(c.Limit) {
			return command.Result{Code: command.Mismatch, N: has}
		}
		if c.Permits > has {
			return command.Result{Code: command.TooMany, N: has}
		}
	}
	if c.Try && !k.takes(c) {
		info := k.info(now, tryInfo)
		return command.Result{Code: command.Locked, N: uint64(k.waiting), Body: command.Encode(&info)}
	}
	if uint64(k.waiting) >= l.limit.Waiters {
		return table.Full(command.BoundWaiters, "waiters of one name", l.limit.Waiters)
	}
	return command.Result{}
}

// takes reports whether whoever asks now is granted at once. Nobody passes a line, or a
// writer could wait for ever behind readers who try.
func (k *lock) takes(c *command.Acquire) bool {
	asks := request{shared: c.Shared, more: &details{slots: make([]uint64, c.Permits)}}
	return k.first == nil && k.fits(&asks)
}

// tie makes a request one of its session's, which ends it with itself (L3). It and untie
// are the only ones that change a session's requests, so that the sums are right.
func (l *Table) tie(r *request) {
	if r.session.requests == nil {
		r.session.requests = map[uint64]*request{}
	}
	r.session.requests[r.seq] = r
	if !r.held() {
		r.session.waits++
	}
	l.requests += r.names()
	l.bytes += r.size()
}

// untie undoes tie, before anything that the sums count has changed.
func (l *Table) untie(r *request) {
	delete(r.session.requests, r.seq)
	if r.seq == r.session.handover.from {
		r.session.handover.skip(r)
	}
	if r.seq == r.session.handover.waits {
		r.session.handover.stepBack(r)
	}
	r.session.bySeq.Remove(r, inSession)
	delete(l.Reserved, r.ref())
	if !r.held() {
		r.session.waits--
	}
	l.requests -= r.names()
	l.bytes -= r.size()
}

// names is how many locks a request is for.
func (r *request) names() uint64 { return uint64(max(1, len(r.detail().places))) }

// checkSums verifies what the bounds are held against.
func (l *Table) checkSums() (requests, bytes uint64) {
	l.sessions.Each(func(s *Requester) {
		for r := s.bySeq.First; r != nil; r = r.siblings.Next {
			requests += r.names()
			bytes += r.size()
		}
	})
	return requests, bytes
}
