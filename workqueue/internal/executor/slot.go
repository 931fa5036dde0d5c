package executor

import (
	"context"
	"slices"
	"time"
)

// slot is the right of one attempt to run in a [SharedPool], whose mutex guards it. It is also the parent
// of the attempt's context, which saves an allocation.
type slot struct {
	context.Context

	share    *Share
	job      *Job
	began    time.Time
	held     bool
	retired  bool          // it is never held again
	replaced bool          // its handler hangs, and the queue has an extra worker
	exceeded bool          // it has been taken beyond the limit to avoid the timeout
	waits    int           // that its handler is in
	resumed  chan struct{} // nil unless it is in SharedPool.resuming; closed when it leaves
	urgent   bool          // the context of its last wait has ended
}

type slotKey struct{}

// Value returns t for slotKey.
func (t *slot) Value(key any) any {
	if key == (slotKey{}) {
		return t
	}
	return t.Context.Value(key)
}

// pooledLoop is loop for a worker that needs a slot.
func (w *worker) pooledLoop() {
	defer w.ended()
	defer w.finishSlot() // after runtime.Goexit, too
	for t := range w.pool.share.starts {
		w.slot.Store(t)
		if w.pool.stopped() {
			w.executor.inbox.unshift(t.job)
			w.executor.watch()
			break
		}
		t.Context = w.tie(t.job)
		ran := w.attempt(t, t.job)
		// An attempt ends its slot and tells the source, which is enough while more jobs wait.
		if !ran || w.executor.inbox.len() == 0 {
			w.finishSlot()
		}
		if w.retired() {
			break
		}
		w.share()
	}
	w.finished = true
}

// endSlot ends the slot of the current attempt, if it has one. The caller must call finishSlot later.
func (w *worker) endSlot() {
	if w.pool.share == nil {
		return
	}
	if t := w.slot.Swap(nil); t != nil {
		t.end()
	}
}

// finishSlot is endSlot, and has the source adjust its request. Doing so before the source knows of the
// attempt's end would withdraw a request only to renew it.
func (w *worker) finishSlot() {
	w.endSlot()
	w.executor.Source.Refill()
}

// setHeld takes or frees the slot, and ends a wait for it.
func (t *slot) setHeld(held bool) {
	p := t.share.Pool
	if t.resumed != nil {
		close(t.resumed)
		t.resumed, p.resuming = nil, slices.DeleteFunc(p.resuming, func(other *slot) bool { return other == t })
	}
	if t.held == held {
		return
	}
	n := -1
	t.held = held
	if held {
		n = 1
	}
	p.held += n
	t.share.held += n

	if held && !t.urgent {
		p.logExcess(t.share)
	}
}

func (t *slot) end() {
	s := t.share
	s.Pool.update(func() {
		if t.held {
			s.expectSuccessor(s.Pool.lastUpdate.Sub(t.began))
		}
		t.setHeld(false)
		if t.retired { // by noteHung
			s.Pool.hung--
		}
		t.retired, s.ending = true, true
		s.active--
		if t.replaced {
			s.workers--
		}
	})
}

// noteHung frees the slot of a hung handler, unless the pool is strict or has only one.
func (t *slot) noteHung(replaced bool) {
	s := t.share
	s.Pool.update(func() {
		if t.retired {
			return
		}
		t.replaced = replaced
		if replaced {
			s.workers++
		}
		if s.Pool.Size > 1 && !s.Pool.Strict {
			t.setHeld(false)
			t.retired = true
			s.Pool.hung++
		}
	})
}

// Suspension frees the slot of a pooled handler while it waits for other tasks, which may need that
// slot. The zero value is ready for use, and does nothing for any other caller.
type Suspension struct{ slot *slot }

// Begin frees the slot of the handler that ctx belongs to. Further calls before End have no effect.
func (s *Suspension) Begin(ctx context.Context) {
	if s.slot != nil {
		return
	}
	if t, ok := ctx.Value(slotKey{}).(*slot); ok {
		s.slot = t
		t.share.Pool.update(func() {
			t.waits++
			t.setHeld(false)
		})
	}
}

// End waits for the next free slot. It takes one beyond the limit once ctx has ended, so that the
// handler can stop, and when the wait puts the attempt at risk of its timeout. A strict pool does neither.
// While other goroutines of the handler still wait, it returns without a slot, which their tasks may need.
func (s *Suspension) End(ctx context.Context) {
	t := s.slot
	if t == nil {
		return
	}
	s.slot = nil
	p := t.share.Pool

	var resumed chan struct{}
	var overdue <-chan time.Time
	var served int // SharedPool.resumed when overdue was set
	p.update(func() {
		t.waits--
		if t.waits == 0 && !t.retired {
			resumed, overdue, served = make(chan struct{}), t.overdue(ctx), p.resumed
			t.urgent = false
			t.resumed, p.resuming = resumed, append(p.resuming, t)
		}
	})
	if resumed == nil {
		return
	}

	for done := ctx.Done(); ; {
		select {
		case <-resumed:
			return
		case <-overdue:
		case <-done:
			done = nil
		}
		p.update(func() {
			switch {
			case t.resumed != resumed:
			case ctx.Err() != nil:
				t.resumeToStop()
			case p.resumed-served > slices.Index(p.resuming, t): // at this rate, its turn comes in time
				overdue, served = t.overdue(ctx), p.resumed
			default:
				t.setHeld(true)
				t.exceeded = true
			}
		})
	}
}

// overdue returns a channel that fires when a handler may have to stop waiting for its slot in order not to time out.
// Nobody knows how much work it has left, so it keeps half of its remaining time. The channel is nil for an
// attempt without a timeout, in a strict pool, and in a pool of one, which programs use as a lock.
func (t *slot) overdue(ctx context.Context) <-chan time.Time {
	deadline, limited := ctx.Value(timeoutKey{}).(time.Time)
	if !limited || t.share.Pool.Strict || t.share.Pool.Size == 1 {
		return nil
	}
	patience := time.Until(deadline) / 2
	if t.exceeded { // halving at each of many waits would leave nothing
		patience = 0
	}
	return time.After(patience)
}
