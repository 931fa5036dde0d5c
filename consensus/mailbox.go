package consensus

import (
	"runtime"
	"sync"
)

// bell wakes one goroutine; any number of rings before it looks are one.
type bell chan struct{}

func newBell() bell { return make(bell, 1) }

func (b bell) ring() {
	select {
	case b <- struct{}{}:
	default:
	}
}

// gather lets all that can run go first. The callers that one frame of answers has
// woken then put their next commands before the first of those is taken: they become
// one batch, where they would otherwise become a frame, an entry and a write for the
// first and others for the rest. It is no timer: on an idle machine it returns at once.
func gather() { runtime.Gosched() }

// mailbox collects what many put and one takes, all at once: what arrives while
// the taker is busy is the next batch, without a timer.
type mailbox[T any] struct {
	bell bell // rung at every put
	max  int  // put refuses beyond it; 0 has no bound

	mu    sync.Mutex // guards what follows
	items []T
	spare []T // what was taken last, to be filled next
}

// put takes all items or, beyond the bound, none and reports false. It never blocks.
func (m *mailbox[T]) put(items ...T) bool {
	m.mu.Lock()
	// All or none: half of a batch would leave the caller with nothing it could do.
	if m.max > 0 && len(m.items)+len(items) > m.max {
		m.mu.Unlock()
		return false
	}
	m.items = append(m.items, items...)
	m.mu.Unlock()
	m.bell.ring()
	return true
}

// take empties the mailbox. The slice is the taker's until the next take.
func (m *mailbox[T]) take() []T {
	m.mu.Lock()
	defer m.mu.Unlock()
	got := m.items
	if len(got) == 0 {
		return nil
	}
	// Or the array would keep what was taken long ago.
	clear(m.spare)
	m.items, m.spare = m.spare[:0], got
	// One burst must not cost its memory for ever.
	if cap(got) > 1<<15 {
		m.spare = nil
	}
	return got
}
