package executor

import (
	"cmp"
	"sync"
	"time"
)

// SharedPool limits the running handlers of several durable queues. Each handler needs a [slot].
//
// A free slot is first reserved for one queue, and only then does that queue ask for a task. If none
// comes, the queue is empty: the slot goes to the next queue, and a request for one task stays in the
// task table, so that nothing polls.
//
// That request also stays while the pool is full, because withdrawing and renewing it would cost two
// log entries for each empty queue whenever a slot is freed. A task that it brings is handed back if it
// cannot start within shedAfter, and at once if the pool has stalled, that is, has had no free slot for
// that long. The queue then asks for nothing until a slot is reserved for it.
type SharedPool struct {
	Size int

	mu          sync.Mutex // guards what follows, and the shares and slots; taken after the locks of a Source and an Executor
	shares      []*Share
	held        int         // slots, including those of handlers whose Handle call has ended
	resuming    []*slot     // whose handlers have finished waiting, the oldest first
	lastFree    time.Time   // when a slot was last free
	lastStalled time.Time   // when the pool was last seen stalled
	stallTimer  *time.Timer // nil unless it runs
}

// stallMemory is how long after a stall a full pool expects another one.
const stallMemory = time.Minute

// update runs change, gives out the free slots, and tells the queues how many tasks they may have.
func (p *SharedPool) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, wasFull := time.Now(), p.full()
	if wasFull && now.Sub(p.lastFree) >= shedAfter {
		p.lastStalled = now
	}
	change()
	if !wasFull || !p.full() {
		p.lastFree = now
	}
	spare := p.assign()
	untilStall := shedAfter - now.Sub(p.lastFree)
	if p.full() && untilStall > 0 && p.stallTimer == nil {
		p.stallTimer = time.AfterFunc(untilStall, func() { p.update(func() { p.stallTimer = nil }) })
	}
	state := poolState{spare: spare, stalled: untilStall <= 0, mayStall: p.full() && now.Sub(p.lastStalled) < stallMemory}
	for _, s := range p.shares {
		s.publish(state)
	}
}

type poolState struct {
	spare    bool // a slot is neither held nor reserved
	stalled  bool
	mayStall bool // the pool is full, and has stalled within stallMemory
}

func (p *SharedPool) full() bool { return p.held >= p.Size }

// assign starts the jobs that have arrived for reservations, and gives out the other free slots. It
// reports whether any is left.
func (p *SharedPool) assign() (spare bool) {
	reserved := 0
	for _, s := range p.shares {
		for s.reserved > 0 && !p.full() && s.start() {
			s.reserved--
		}
		reserved += s.reserved
	}
	for p.held+reserved < p.Size {
		if len(p.resuming) > 0 {
			p.resuming[0].setHeld(true)
			continue
		}
		s := p.next()
		if s == nil {
			return true
		}
		if p.passTurn(s); !s.start() {
			s.reserved++
			reserved++
		}
	}
	return false
}

// next returns the share that should get a free slot, or nil if none can use one. Within a priority,
// that is the one with the fewest slots for its weight.
func (p *SharedPool) next() (best *Share) {
	for _, s := range p.shares {
		if s.active+s.reserved >= s.workers || s.empty && s.reserved >= s.expected && s.executor.inbox.len() == 0 {
			continue
		}
		if best == nil || cmp.Or(
			cmp.Compare(best.Priority, s.Priority),
			cmp.Compare(int64(s.slots())*int64(best.Weight), int64(best.slots())*int64(s.Weight)),
			cmp.Compare(s.turn, best.turn),
		) < 0 {
			best = s
		}
	}
	return best
}

// passTurn records that chosen has got a slot. Turns decide ties, as in stride scheduling, so that
// weights also count when there are fewer slots than queues. A queue saves up no turns while it is empty.
func (p *SharedPool) passTurn(chosen *Share) {
	elapsed := chosen.turn
	for _, s := range p.shares {
		if s.Priority == chosen.Priority {
			s.turn = max(s.turn-elapsed, 0)
		}
	}
	chosen.turn = 1 / float64(chosen.Weight)
}
