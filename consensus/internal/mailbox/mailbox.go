package mailbox

import (
	"sync"

	"github.com/clatter-go/clatter/internal/wait"
)

// Mailbox is a queue with many producers and one consumer, which takes everything at once. What
// arrives while the consumer is busy forms the next batch, without a timer.
type Mailbox[T any] struct {
	// Ready is notified by every Put.
	Ready wait.Signal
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
