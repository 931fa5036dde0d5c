package service

import "time"

// lingerFor is how long a reader keeps a record that its owner did not delete. The owner needs a
// moment to write it again after a partition or a restore.
const lingerFor = 10 * time.Second

// absence describes an entry whose key is no longer in the store.
type absence struct {
	since time.Time
	// expired is set if its session has ended. Otherwise the reader has missed the cause.
	expired bool
}

// markAbsent lets the entry of key linger. t.mu is held.
func (t *table) markAbsent(key string, expired bool) {
	if _, marked := t.absent[key]; !marked && t.entries[key] != nil {
		t.absent[key] = absence{time.Now(), expired}
	}
}

// set stores an entry, or with nil removes it. t.mu is held.
func (t *table) set(key string, e *entry) {
	delete(t.absent, key)
	t.entries[key] = e
	if e == nil {
		delete(t.entries, key)
	}
}

// replace takes the result of a complete read. t.mu is held.
func (t *table) replace(current map[string]*entry) {
	for key, e := range t.entries {
		if current[key] == nil {
			t.markAbsent(key, false)
			current[key] = e
		} else {
			delete(t.absent, key)
		}
	}
	t.entries = current
}

// sweep removes the absent entries that are not expected back, and returns the time until the next
// one is due, or 0. t.mu is held.
func (t *table) sweep(g *gossip) (next time.Duration) {
	for key, a := range t.absent {
		r, left := &t.entries[key].record, lingerFor-time.Since(a.since)
		if left <= 0 || g.veto(r) != "" || (a.expired && (!r.Lingers || !g.knows(r))) {
			t.set(key, nil)
		} else if next == 0 || left < next {
			next = left
		}
	}
	return next
}

// dependsOnGossip reports whether a change of the members can change t's snapshot.
func (t *table) dependsOnGossip() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.name != allServices || len(t.absent) > 0
}
