package hooks

import (
	"sync"
	"time"
)

// reporter calls functions in order on a goroutine of its own, which runs only while there are any.
type reporter struct {
	mu      sync.Mutex // guards what follows
	waiting []func()
	idle    chan struct{} // closed when the goroutine ends; nil while none runs
}

// add queues fn. With collapse, fn replaces the functions that have not started. Without it the
// queue has one entry for each hold or reservation whose end is still owed.
func (r *reporter) add(fn func(), collapse bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if collapse {
		r.waiting = nil
	}
	r.waiting = append(r.waiting, fn)
	if r.idle == nil {
		r.idle = make(chan struct{})
		go r.run()
	}
}

func (r *reporter) run() {
	for fn := r.next(); fn != nil; fn = r.next() {
		fn()
	}
}

// next returns nil when the goroutine is to end.
func (r *reporter) next() (fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 {
		close(r.idle)
		r.waiting, r.idle = nil, nil
		return nil
	}
	fn, r.waiting[0] = r.waiting[0], nil
	r.waiting = r.waiting[1:]
	return fn
}

// wait reports whether all functions have returned before late fires.
func (r *reporter) wait(late <-chan time.Time) bool {
	r.mu.Lock()
	idle := r.idle
	r.mu.Unlock()
	if idle == nil {
		return true
	}
	select {
	case <-idle:
		return true
	case <-late:
		return false
	}
}
