package durable

import "slices"

// Unused reports whether this node has no submits, waiters, schedules, claims or settings in force at the queue.
func (d *Queue) Unused() bool {
	d.mu.Lock()
	h, scheduled := d.hand, len(d.crons) > 0
	d.mu.Unlock()
	return !scheduled && !d.submitter.busy() && d.awaited.now() == nil && !d.declaresSettings() && (h == nil || h.unused())
}

// declaresSettings reports whether settings of this process are in force, or are to be declared again.
func (d *Queue) declaresSettings() bool {
	s := &d.declared
	s.mu.Lock()
	defer s.mu.Unlock()
	return d.explicit != 0 && s.submitter != nil && (s.submitter.Err() == nil || s.submitter == s.watched)
}

func (h *hand) unused() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	quiet := !h.asking && !h.sending && !h.checking && h.exchanges.inFlight == 0
	return quiet && len(h.claims) == 0 && len(h.loans) == 0 && h.hunger == 0
}

// RecheckClaims hands back any claim whose assignment was lost, which nothing would do after Unload.
// The queue is not Unused until that is done.
func (d *Queue) RecheckClaims() {
	if h := d.holding(); h != nil && d.hadWorkers.Load() {
		h.recheck()
	}
}

// Unload removes an unused queue from its engine and its claim session.
func (d *Queue) Unload() {
	e, l := d.engine, d.lease
	e.mu.Lock()
	delete(e.queues, d.Name)
	l.queues = slices.DeleteFunc(l.queues, func(other *Queue) bool { return other == d })
	e.mu.Unlock()

	l.mu.Lock()
	d.unloaded.Store(true)
	h := l.hands[d.Name]
	delete(l.hands, d.Name)
	l.mu.Unlock()
	if h != nil {
		h.drop()
	}

	d.declared.mu.Lock()
	defer d.declared.mu.Unlock()
	if d.declared.unwatch != nil {
		d.declared.unwatch()
	}
}
