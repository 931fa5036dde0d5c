package mailbox

import (
	"sync"
)

// Signal wakes one goroutine. Notifications that arrive before it receives count as one.
type Signal chan struct{}

// NewSignal returns a Signal that has not been notified.
func NewSignal() Signal { return make(Signal, 1) }

// Notify wakes the receiver. It never blocks.
func (b Signal) Notify() {
	select {
	case b <- struct{}{}:
	default:
	}
}

// Mailbox is a queue with many producers and one consumer, which takes everything at once. What
// arrives while the consumer is busy forms the next batch, without a timer.
type Mailbox[T any] struct {
	// Ready is notified by every Put.
	Ready Signal
	// Max limits the queued items; 0 means no limit.
	Max int

	mu    sync.Mutex // guards what follows
	items []T
	spare []T // what was taken last, to be filled next
}

// Put adds all items, or none if they would exceed Max, and reports which. It never blocks.
func (m *Mailbox[T]) Put(items ...T) bool {
	m.mu.Lock()
	// All or none: half of a batch would leave the caller with nothing it could do.
	if m.Max > 0 && len(m.items)+len(items) > m.Max {
		m.mu.Unlock()
		return false
	}
	m.items = append(m.items, items...)
	m.mu.Unlock()
	m.Ready.Notify()
	return true
}

// Take empties the mailbox. The slice is valid until the next Take.
func (m *Mailbox[T]) Take() []T {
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
