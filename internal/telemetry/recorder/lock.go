package recorder

import (
	"sync"
	"sync/atomic"
	"time"
)

// Kind is the kind of a hold.
type Kind uint8

const (
	Mutex Kind = iota
	Read
	Semaphore
	Election
	kinds
)

// String returns the value of the label "kind".
func (k Kind) String() string {
	return [kinds]string{"mutex", "read", "semaphore", "election"}[k]
}

// Reason says why an acquisition failed.
type Reason uint8

const (
	Busy Reason = iota
	Timeout
	Deadlock
	Other
	reasons
)

// Lock is the series of one kind and class.
type Lock struct {
	Kind       Kind
	Class      string
	Wait, Hold Histogram
	Failures   [reasons]atomic.Uint64
	Lost       atomic.Uint64
	Retaken    atomic.Uint64 // acquisitions of a retained lock
	Releasing  atomic.Int64  // unanswered releases that no caller waits for

	recorder *Recorder

	mu             sync.Mutex
	oldest, newest *Hold // the ends of the list of current holds
	held           int
}

// Hold tracks one hold from Granted to End. It is a field of the caller's own record, which saves
// an allocation, and must not be copied after Granted.
type Hold struct {
	lock         atomic.Pointer[Lock] // nil unless the hold is current
	since        time.Duration
	older, newer *Hold
}

// Lock returns the series of a lock or election. It calls the user's class function, so the caller
// must not hold a mutex.
func (r *Recorder) Lock(kind Kind, name string) *Lock {
	if r == nil {
		return nil
	}
	i, class := r.classes.find(r.classOf(name))
	slot := &r.locks[i][kind]
	if slot.Load() == nil {
		slot.CompareAndSwap(nil, &Lock{Kind: kind, Class: class, recorder: r})
	}
	return slot.Load()
}

// Locks returns the series of all kinds and classes.
func (r *Recorder) Locks() (all []*Lock) {
	for i := range r.locks {
		for kind := range kinds {
			if l := r.locks[i][kind].Load(); l != nil {
				all = append(all, l)
			}
		}
	}
	return all
}

// Failed records an acquisition that failed.
func (l *Lock) Failed(why Reason) {
	if l != nil {
		l.Failures[why].Add(1)
	}
}

// CountRetake records that an acquisition found its lock retained.
func (l *Lock) CountRetake() {
	if l != nil {
		l.Retaken.Add(1)
	}
}

// AddReleasing changes the number of background releases.
func (l *Lock) AddReleasing(n int64) {
	if l != nil {
		l.Releasing.Add(n)
	}
}

// Granted records a successful acquisition and starts h. It must return before h.End is called.
func (l *Lock) Granted(h *Hold, waited time.Duration) {
	if l == nil {
		return
	}
	l.Wait.add(waited, 1)
	l.mu.Lock()
	defer l.mu.Unlock()
	h.since, h.older = l.recorder.now(), l.newest
	if l.newest != nil {
		l.newest.newer = h
	} else {
		l.oldest = h
	}
	l.newest = h
	l.held++
	h.lock.Store(l)
}

// End records the end of a hold. Only the first call after Granted has an effect.
func (h *Hold) End(lost bool) {
	if h == nil {
		return
	}
	l := h.lock.Swap(nil)
	if l == nil {
		return
	}
	l.Hold.add(l.recorder.now()-h.since, 1)
	if lost {
		l.Lost.Add(1)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.older != nil {
		h.older.newer = h.newer
	} else {
		l.oldest = h.newer
	}
	if h.newer != nil {
		h.newer.older = h.older
	} else {
		l.newest = h.older
	}
	h.older, h.newer = nil, nil
	l.held--
}

// Current returns the number of current holds and the age of the oldest.
func (l *Lock) Current() (held int, oldest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.oldest == nil {
		return 0, 0
	}
	return l.held, l.recorder.now() - l.oldest.since
}
