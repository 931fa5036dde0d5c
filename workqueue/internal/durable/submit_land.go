package durable

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome"
)

// land frees the room of a flight, and gives its callers their part of r.
func (b *submitter) land(f *flight, r *reply, part int) {
	now := b.engine.now()
	b.mu.Lock()
	b.free(f, r.err == nil, now)
	b.detach(f)
	b.full.note(f, r, part, now)
	b.mu.Unlock()

	if r.err == nil {
		b.countRefusal(r.results[part])
	}
	f.settle()
	deliver(f.subs, r, part)
}

// unsettled reports whether the ends of some fair key wait for a flight that is detached.
func (f *flight) unsettled() bool {
	return slices.ContainsFunc(f.subs, func(s *submission) bool { return s.settled != nil })
}

// settle releases the ends that wait for a flight, which is detached and can no longer commit.
func (f *flight) settle() {
	for _, s := range f.subs {
		if s.settled != nil {
			s.settled()
		}
	}
}

// countRefusal updates the metrics if an answer is a refusal by the cap of a fair key.
func (b *submitter) countRefusal(res command.Result) {
	if atKeyCap(res) {
		b.queue.Metrics.RefuseAtKeyCap()
	}
}

// landLate lands the flights of a command whose outcome is unknown. Their callers return at once, but the
// flights keep their room for as long as the command uses capacity, and stay unsettled for as long as it may commit.
// No sender waits for that.
func (e *Engine) landLate(all []*flight, r *reply) {
	for i, f := range all {
		f.submitter.mu.Lock()
		for _, s := range f.subs {
			s.markUnsettled()
		}
		f.submitter.detach(f)
		f.submitter.mu.Unlock()
		deliver(f.subs, r, i)
	}

	e.goOrRun(func() {
		answered := outcome.AwaitLate(e.Ctx, r.err)
		for _, f := range all {
			f.submitter.freeLate(f, answered)
		}

		if i := slices.IndexFunc(all, (*flight).unsettled); i >= 0 && !answered {
			all[i].submitter.queue.outwaitStrays(command.OpSubmit)
		}
		for _, f := range all {
			f.settle()
		}
	})
}

// freeLate frees the room of a flight whose sender has moved on, and starts a sender for those who wait for it.
func (b *submitter) freeLate(f *flight, answered bool) {
	b.mu.Lock()
	b.free(f, answered, b.engine.now())
	start := b.outbox.Waiting() > 0 && b.sending < flights
	if start {
		b.sending++
	}
	b.mu.Unlock()

	if start {
		b.schedule()
	}
}

// free takes a flight out of the limits on what is in flight. If it was answered, the outbox learns from its
// time. b.mu is held.
func (b *submitter) free(f *flight, answered bool, now time.Duration) {
	b.aloftBytes -= f.size
	for _, s := range f.subs {
		b.aloft -= s.weight()
		b.turns.free(s)
		if answered {
			b.outbox.Done(s.parcel, !s.left, now)
		} else {
			b.outbox.Drop(s.parcel, now)
		}
	}
}

// detach takes the submissions out of a flight whose outcome is about to be delivered. b.mu is held.
func (b *submitter) detach(f *flight) {
	for _, s := range f.subs {
		if s.left {
			b.orphans.remove(s)
		}
		s.flight = nil
	}
}
