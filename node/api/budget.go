package api

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// freeBytes is the size up to which a message is not charged to a budget. The limits on calls bound
	// those, so renewals never wait for memory.
	freeBytes = 8 << 10

	// elementBytes is what a decoded element of a list, a map or a message costs beside its encoding.
	elementBytes = 128

	// fullCallers is how many callers can use their whole budgets at the same time.
	fullCallers = 4

	// longestWait is above writeTimeout, so that a claim outlasts a holder that does not read.
	longestWait = writeTimeout * 3 / 2
)

// budgets bound the memory of the messages in flight. They are separate so that a caller's unread
// watches do not hold up its writes, and neither holds up what it gives back.
type budgets struct {
	ordinary, urgent callBudgets

	changes   budget // messages of streams
	snapshots budget // the keys that watches begin with
	starts    budget // counts watches that read their keys while others wait for snapshots
}

type callBudgets struct {
	requests, answers budget
	buffered          budget // bodies that are read before they wait for requests; see inbound.mayWait
	overdraft         budget // counts requests that have outgrown their shares while they were read
}

// init scales the budgets with limits that are above their defaults. A stream does not fail for lack of
// memory: overdue is called when it has waited for long.
func (b *budgets) init(requests, streams int, overdue func(*caller, error)) {
	requests, streams = min(max(requests, 256), 1<<13), min(max(streams, 1024), 1<<15) // sums must fit 32 bits
	b.ordinary.requests.init("requests", requests*32<<10)
	b.ordinary.answers.init("answers", requests*16<<10)
	b.ordinary.buffered.init("buffered_requests", min(requests, 1<<10)*384<<10) // the cluster takes 64 MiB at a time
	b.urgent.requests.init("results", requests*8<<10)
	b.urgent.answers.init("renewals", requests*8<<10)
	b.urgent.buffered.init("buffered_results", min(requests, 1<<11)*128<<10)
	b.changes.init("changes", streams*4<<10)
	b.snapshots.init("snapshots", streams*8<<10)
	b.starts = budget{name: b.snapshots.name, each: 2, most: 1, overdue: overdue}
	b.changes.overdue, b.snapshots.overdue, b.snapshots.unordered = overdue, overdue, true
	for _, calls := range []*callBudgets{&b.ordinary, &b.urgent} {
		calls.requests.most = calls.requests.each // a request can decode to several budgets, so it goes alone
		calls.overdraft = budget{name: calls.requests.name, each: 1, most: 1}
	}
	b.urgent.requests.all, b.urgent.answers.all, b.urgent.buffered.all = 0, 0, 0 // no caller waits for another here
}

func (b *budgets) ofBytes() []*budget {
	return []*budget{
		&b.ordinary.requests, &b.ordinary.answers, &b.ordinary.buffered,
		&b.urgent.requests, &b.urgent.answers, &b.urgent.buffered, &b.changes, &b.snapshots,
	}
}

// budget shares out bytes.
type budget struct {
	name      string
	each, all int  // for one caller, and for all unless it is 0
	most      int  // the largest charge
	free      int  // see freeBytes
	unordered bool // a claim that fits passes earlier ones of its caller

	overdue func(*caller, error) // if it is set, a claim waits beyond longestWait

	mu      sync.Mutex
	used    map[string]int // only callers that have something
	total   int
	waiting []*claim
	queued  map[string]int // the number of waiting claims, by caller
}

type claim struct {
	caller  string
	n       int
	granted chan struct{}
}

// init leaves almost half of the budget to smaller messages beside a very large one, which may be read slowly.
func (b *budget) init(name string, each int) {
	b.name, b.each, b.all, b.most, b.free = name, each, fullCallers*each, each/2+1, freeBytes
}

// cost returns the charge for size. Two messages above b.most do not fit together, and so go one at a time.
func (b *budget) cost(size int) int {
	if size <= b.free {
		return 0
	}
	return min(size, b.most)
}

// fits, add and refusal need b.mu.
func (b *budget) fits(caller string, n int) bool {
	return b.used[caller]+n <= b.each && (b.all == 0 || b.total+n <= b.all)
}

func addTo(counts *map[string]int, caller string, n int) {
	if *counts == nil {
		*counts = map[string]int{}
	}
	(*counts)[caller] += n
	if (*counts)[caller] == 0 {
		delete(*counts, caller)
	}
}

func (b *budget) add(caller string, n int) {
	addTo(&b.used, caller, n)
	b.total += n
}

func (b *budget) refusal(caller string) error {
	const advice = "send fewer large messages at a time, and read all answers and watches"
	if b.all > 0 && b.total-b.used[caller] > b.all-b.each {
		return refuse(errCallerLimit, "the %s of all callers hold %d of %d KiB on this node: repeat later", b.name, b.total>>10, b.all>>10)
	}
	return refuse(errCallerLimit, "its %s have used up their memory on this node: %s", b.name, advice)
}

// serveWaiting grants the claims that fit. It needs b.mu.
func (b *budget) serveWaiting() {
	if len(b.waiting) == 0 {
		return
	}
	blocked := map[string]bool{}
	b.waiting = slices.DeleteFunc(b.waiting, func(c *claim) bool {
		if blocked[c.caller] || !b.fits(c.caller, c.n) {
			blocked[c.caller] = !b.unordered
			return false
		}
		b.add(c.caller, c.n)
		addTo(&b.queued, c.caller, -1)
		close(c.granted)
		return true
	})
}

func (b *budget) inUse() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.total
}

// share is what one call has of a budget. It is not safe for concurrent use.
type share struct {
	budget *budget
	caller *caller
	held   int
}

func (b *budget) shareOf(c *caller) *share { return &share{budget: b, caller: c} }

// try changes the share to size, unless that would have to wait. Shrinking always succeeds.
func (s *share) try(size int) bool {
	b := s.budget
	more := b.cost(size) - s.held
	if more == 0 {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if more > 0 && ((b.queued[s.caller.Name] > 0 && !b.unordered) || !b.fits(s.caller.Name, more)) {
		return false
	}
	b.add(s.caller.Name, more)
	s.held += more
	if more < 0 {
		b.serveWaiting()
	}
	return true
}

// contended reports whether other calls of the caller wait for the budget, and this one has nothing of it.
func (s *share) contended() bool {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	return s.held == 0 && s.budget.queued[s.caller.Name] > 0
}

func (s *share) release() { s.try(0) }

// demand is try with the error for the caller.
func (s *share) demand(size int) error {
	if s.try(size) {
		return nil
	}
	return s.refusal()
}

func (s *share) refusal() error {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	return s.budget.refusal(s.caller.Name)
}

// await is try, but waits for capacity. Meanwhile the share is empty, or two calls could wait for each other.
func (s *share) await(ctx context.Context, size int) error {
	if s.try(size) {
		return nil
	}
	s.release()
	b := s.budget
	c := &claim{s.caller.Name, b.cost(size), make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, c)
	addTo(&b.queued, s.caller.Name, 1)
	b.serveWaiting()
	b.mu.Unlock()

	s.waitFor(ctx, c)

	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.waiting, c)
	if i < 0 {
		s.held = c.n
		return nil
	}
	b.waiting = slices.Delete(b.waiting, i, i+1)
	addTo(&b.queued, s.caller.Name, -1)
	b.serveWaiting()
	if errors.Is(ctx.Err(), context.Canceled) {
		return context.Cause(ctx)
	}
	return b.refusal(s.caller.Name)
}

// waitFor returns when the claim is granted or has to be given up.
func (s *share) waitFor(ctx context.Context, c *claim) {
	for late := time.After(longestWait); ; {
		select {
		case <-c.granted:
		case <-ctx.Done():
		case <-late:
			if s.budget.overdue != nil {
				s.budget.overdue(s.caller, s.refusal())
				continue
			}
		}
		return
	}
}
