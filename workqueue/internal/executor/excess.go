package executor

import (
	"slices"
	"time"
)

// A SharedPool exceeds its size for a waiter whose context has ended or whose timeout is near, and beside
// a hung handler. It logs that. A strict pool makes the handlers wait instead.

const (
	excessLogInterval = time.Minute
	stopGrace         = 100 * time.Millisecond // for a handler that only returns the error of its wait
)

// logExcess warns if the pool is beyond its size, naming the queue of s. The caller holds p.mu, so
// the line is written in the background.
func (p *SharedPool) logExcess(s *Share) {
	running, hung := p.held+p.hung, p.hung
	if running <= p.Size {
		return
	}
	suppressed, due := p.warned.Count("excess", excessLogInterval)
	if !due {
		return
	}

	reason := "hung handlers have freed their workers"
	if p.held > p.Size {
		reason = "a handler has waited for a task, and continues because its Timeout is near or its context has ended"
	}
	x := s.executor
	x.env.Go(func() {
		x.env.Log.Warn("a pool runs more handlers than its size: if the size is a hard limit, use NewStrictPool",
			"queue", x.Name, "size", p.Size, "running", running, "hung", hung, "reason", reason, "suppressed", suppressed)
	})
}

// resumeToStop serves a waiter whose context has ended. A strict pool gives it the next free slot. Any other pool
// gives it one at once, and logs that only if the handler keeps running. The caller holds the pool's mutex.
func (t *slot) resumeToStop() {
	t.urgent = true
	p := t.share.Pool
	if p.Strict {
		return
	}

	t.setHeld(true)
	time.AfterFunc(stopGrace, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if t.held && !t.share.executor.closed.Load() {
			p.logExcess(t.share)
		}
	})
}

// heldBack reports whether a strict pool itself keeps the handler from returning.
func (t *slot) heldBack() bool {
	p := t.share.Pool
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.Strict && t.resumed != nil
}

// resumeUrgent gives free slots to the waiters of a strict pool whose context has ended. They also take
// reserved slots, because a reservation lasts for as long as the cluster does not answer.
func (p *SharedPool) resumeUrgent() {
	for p.Strict && !p.full() {
		i := slices.IndexFunc(p.resuming, func(t *slot) bool { return t.urgent })
		if i < 0 {
			return
		}
		p.resuming[i].setHeld(true)
	}
}
