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
)

// budgets bound the memory of the messages in flight. They are separate so that a caller's unread
// watches do not hold up its writes, and neither holds up what it gives back.
type budgets struct {
	ordinary, urgent callBudgets

	changes   budget // messages of streams
	snapshots budget // the keys that watches begin with

	// These count reads, whose size is known only afterwards. A caller that already waits for memory
	// has one at a time, since most of what it reads will be dropped.
	reads, lastRead budget
}

type callBudgets struct {
	requests, answers budget
	overdraft         budget // counts requests that have outgrown their shares while they were read
}

// init scales the budgets with limits that are above their defaults.
func (b *budgets) init(requests, streams int) {
	requests, streams = min(max(requests, 256), 1<<13), min(max(streams, 1024), 1<<15) // sums must fit 32 bits
	b.ordinary.requests.init("requests", requests*32<<10, callTimeout/2)
	b.ordinary.answers.init("answers", requests*16<<10, callTimeout)
	b.urgent.requests.init("results", requests*8<<10, callTimeout/2)
	b.urgent.answers.init("renewals", requests*8<<10, callTimeout/2)
	b.changes.init("changes", streams*4<<10, writeTimeout*3/2)
	b.snapshots.init("snapshots", streams*4<<10, writeTimeout*3/2)
	b.reads, b.lastRead = budget{each: requests / 16}, budget{each: 1}
	for _, calls := range []*callBudgets{&b.ordinary, &b.urgent} {
		calls.requests.maxWaiting = requests // over HTTP/2, each has a buffer
		calls.overdraft = budget{name: calls.requests.name, each: 1, patience: callTimeout / 2}
	}
	b.urgent.requests.all, b.urgent.answers.all = 0, 0 // no caller waits for another here
}

func (b *budgets) ofBytes() []*budget {
	return []*budget{&b.ordinary.requests, &b.ordinary.answers, &b.urgent.requests, &b.urgent.answers, &b.changes, &b.snapshots}
}

// budget shares out bytes. A caller's claims are served in order.
type budget struct {
	name       string
	each, all  int           // for one caller, and for all unless it is 0
	free       int           // see freeBytes
	patience   time.Duration // how long a claim waits, unless it is 0
	maxWaiting int           // claims of one caller, unless it is 0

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

func (b *budget) init(name string, each int, patience time.Duration) {
	b.name, b.each, b.all, b.free, b.patience = name, each, fullCallers*each, freeBytes, patience
}

// cost returns the charge for size. Something larger than the budget takes all of it, and so goes alone.
func (b *budget) cost(size int) int {
	if size <= b.free {
		return 0
	}
	return min(size, b.each)
}

// fits, add and refusal need b.mu.
func (b *budget) fits(caller string, n int) bool {
	return b.used[caller]+n <= b.each && (b.all == 0 || b.total+n <= b.all)
}

func addTo(counts *map[string]int, caller string, n int) {
	if *counts == nil {
		*counts = map[string]int{}
	}
	if (*counts)[caller] += n; (*counts)[caller] == 0 {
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
			blocked[c.caller] = true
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
	caller string
	held   int
}

func (b *budget) shareOf(c *caller) *share { return &share{budget: b, caller: c.Name} }

// try changes the share to size, unless that would have to wait. Shrinking always succeeds.
func (s *share) try(size int) bool {
	b := s.budget
	more := b.cost(size) - s.held
	if more == 0 {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if more > 0 && (b.queued[s.caller] > 0 || !b.fits(s.caller, more)) {
		return false
	}
	b.add(s.caller, more)
	if s.held += more; more < 0 {
		b.serveWaiting()
	}
	return true
}

// contended reports whether other calls of the caller wait for the budget, and this one has nothing of it.
func (s *share) contended() bool {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	return s.held == 0 && s.budget.queued[s.caller] > 0
}

func (s *share) release() { s.try(0) }

// demand is try with the error for the caller.
func (s *share) demand(size int) error {
	if s.try(size) {
		return nil
	}
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	return s.budget.refusal(s.caller)
}

// await is try, but waits for capacity. Meanwhile the share is empty, or two calls could wait for each other.
func (s *share) await(ctx context.Context, size int) error {
	if s.try(size) {
		return nil
	}
	s.release()
	b := s.budget
	c := &claim{s.caller, b.cost(size), make(chan struct{})}
	b.mu.Lock()
	if b.maxWaiting > 0 && b.queued[s.caller] >= b.maxWaiting {
		defer b.mu.Unlock()
		return b.refusal(s.caller)
	}
	b.waiting = append(b.waiting, c)
	addTo(&b.queued, s.caller, 1)
	b.serveWaiting()
	b.mu.Unlock()

	var late <-chan time.Time
	if b.patience > 0 {
		late = time.After(b.patience)
	}
	select {
	case <-c.granted:
	case <-late:
	case <-ctx.Done():
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.waiting, c)
	if i < 0 {
		s.held = c.n
		return nil
	}
	b.waiting = slices.Delete(b.waiting, i, i+1)
	addTo(&b.queued, s.caller, -1)
	b.serveWaiting()
	if b.patience == 0 || errors.Is(ctx.Err(), context.Canceled) {
		return context.Cause(ctx)
	}
	return b.refusal(s.caller)
}
