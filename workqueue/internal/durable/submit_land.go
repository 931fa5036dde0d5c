package durable

import (
	"time"

	"github.com/clatter-go/clatter/internal/outcome"
)

// land frees the room of a flight, and gives its callers their part of r.
func (d *Queue) land(f *flight, r *reply, part int) {
	now := d.engine.now()
	d.mu.Lock()
	d.free(f, r.err == nil, now)
	d.detach(f)
	d.full.note(f, r, part, now)
	d.mu.Unlock()

	deliver(f.subs, r, part)
}

// landLate lands the flights of a command whose outcome is unknown. Their callers return at once, but the
// flights keep their room for as long as the command uses capacity. No sender waits for that.
func (e *Engine) landLate(all []*flight, r *reply) {
	for i, f := range all {
		f.queue.mu.Lock()
		f.queue.detach(f)
		f.queue.mu.Unlock()
		deliver(f.subs, r, i)
	}

	e.goOrRun(func() {
		answered := outcome.AwaitLate(e.Ctx, r.err)
		for _, f := range all {
			f.queue.freeLate(f, answered)
		}
	})
}

// freeLate frees the room of a flight whose sender has moved on, and starts a sender for those who wait for it.
func (d *Queue) freeLate(f *flight, answered bool) {
	d.mu.Lock()
	d.free(f, answered, d.engine.now())
	start := d.outbox.Waiting() > 0 && d.sending < flights
	if start {
		d.sending++
	}
	d.mu.Unlock()

	if start {
		d.schedule()
	}
}

// free takes a flight out of the limits on what is in flight. If it was answered, the outbox learns from its
// time. d.mu is held.
func (d *Queue) free(f *flight, answered bool, now time.Duration) {
	d.aloft, d.aloftBytes = d.aloft-f.tasks, d.aloftBytes-f.size
	for _, s := range f.subs {
		if answered {
			d.outbox.Done(s.parcel, !s.left, now)
		} else {
			d.outbox.Drop(s.parcel, now)
		}
	}
}

// detach takes the submissions out of a flight whose outcome is about to be delivered. d.mu is held.
func (d *Queue) detach(f *flight) {
	for _, s := range f.subs {
		if s.left {
			d.orphans.remove(s)
		}
		s.flight = nil
	}
}
