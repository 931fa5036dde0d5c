package executor

import (
	"context"
	"slices"
	"time"
)

// A SharedPool exceeds its size for a waiter whose context has ended or whose timeout is near, and beside
// a hung handler. It logs that. A strict pool makes the handlers wait instead.

const excessLogInterval = time.Minute

// logExcess warns if the slot that s has just taken is beyond the pool's size. The caller holds p.mu, so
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

// resumeStrictly ends a wait in a strict pool. It returns when the handler has its slot again, or has returned.
//
// Only the last of a handler's concurrent waits asks for the slot. An earlier one would keep it from
// the tasks that the others still wait for.
func (t *slot) resumeStrictly(ctx context.Context) {
	p := t.share.Pool
	var admitted chan struct{}
	p.update(func() {
		t.waits--
		if t.retired {
			return
		}
		if t.admitted == nil {
			t.admitted = make(chan struct{})
		}
		admitted = t.admitted
		if t.waits == 0 {
			t.resumed, p.resuming = make(chan struct{}), append(p.resuming, t)
		}
	})
	if admitted == nil {
		return
	}

	select {
	case <-admitted:
	case <-ctx.Done():
		p.update(func() { t.urgent = t.urgent || t.admitted == admitted })
		<-admitted
	}
}

// admit lets the calls of resumeStrictly return.
func (t *slot) admit() {
	if t.admitted != nil {
		close(t.admitted)
		t.admitted, t.urgent = nil, false
	}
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
