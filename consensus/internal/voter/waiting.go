package voter

import (
	"sync"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
)

// waiting knows whose commands are in the entries that this voter packed. Answers
// are matched by their place in the entry.
type waiting struct {
	mu      sync.Mutex // guards what follows
	entries map[uint64][]protocol.Proposal
}

func (w *waiting) add(number uint64, batch []protocol.Proposal) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.entries == nil {
		w.entries = map[uint64][]protocol.Proposal{}
	}
	w.entries[number] = batch
}

// take returns the waiters of an entry once.
func (w *waiting) take(number uint64) []protocol.Proposal {
	w.mu.Lock()
	defer w.mu.Unlock()
	// Once: an entry is applied once, and its callers must not be answered twice.
	batch := w.entries[number]
	delete(w.entries, number)
	return batch
}

// fail tells all waiters that the outcome of their commands is not known.
func (w *waiting) fail() {
	w.mu.Lock()
	all := w.entries
	w.entries = nil
	w.mu.Unlock()
	for _, batch := range all {
		tell(batch, protocol.Uncertain)
	}
}
