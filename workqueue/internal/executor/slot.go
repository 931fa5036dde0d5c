package executor

import (
	"context"
	"slices"
	"time"
)

// slot is the right of one attempt to run in a [SharedPool], whose mutex guards it.
type slot struct {
	share    *Share
	job      *Job
	began    time.Time
	held     bool
	retired  bool          // it is never held again
	replaced bool          // its handler hangs, and the queue has an extra worker
	waits    int           // that its handler is in
	resumed  chan struct{} // nil unless it is in SharedPool.resuming; closed when it leaves
}

type slotKey struct{}

// pooledLoop is loop for a worker that needs a slot.
func (w *worker) pooledLoop() {
	defer w.ended()
	defer w.finishSlot() // after runtime.Goexit, too
	for t := range w.pool.share.starts {
		if w.slot.Store(t); w.pool.stopped() {
			w.executor.inbox.unshift(t.job)
			w.executor.watch()
			break
		}
		w.attempt(context.WithValue(w.tie(t.job), slotKey{}, t), t.job)
		if w.finishSlot(); w.retired() {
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
	if t.held = held; held {
		n = 1
	}
	p.held += n
	t.share.held += n
}

func (t *slot) end() {
	s := t.share
	s.Pool.update(func() {
		if t.held {
			s.expectSuccessor(time.Since(t.began))
		}
		t.setHeld(false)
		t.retired, s.ending = true, true
		if s.active--; t.replaced {
			s.workers--
		}
	})
}

// noteHung frees the slot of a hung handler, unless it is the pool's only one.
func (t *slot) noteHung(replaced bool) {
	s := t.share
	s.Pool.update(func() {
		if t.retired {
			return
		}
		if t.replaced = replaced; replaced {
			s.workers++
		}
		if s.Pool.Size > 1 {
			t.setHeld(false)
			t.retired = true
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

// End waits for the next free slot. Once ctx has ended, it takes one beyond the limit, so that the
// handler can stop. While other goroutines of the handler still wait, it returns without a slot.
func (s *Suspension) End(ctx context.Context) {
	t := s.slot
	if t == nil {
		return
	}
	s.slot = nil
	p := t.share.Pool
	var resumed chan struct{}
	p.update(func() {
		if t.waits--; t.waits == 0 && !t.retired {
			resumed = make(chan struct{})
			t.resumed, p.resuming = resumed, append(p.resuming, t)
		}
	})
	if resumed == nil {
		return
	}
	select {
	case <-resumed:
	case <-ctx.Done():
		p.update(func() {
			if t.resumed == resumed {
				t.setHeld(true)
			}
		})
	}
}
