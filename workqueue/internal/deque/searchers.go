package deque

import "sync/atomic"

// Searchers counts the workers of a pool that look for work in the rings of others. They are half
// of the processors at most, as in Go's own scheduler: more would take turns at the same few
// elements, and the processors from those who have work. The zero value lets one search.
//
// No element is left beside a sleeping worker as long as all keep three rules. Who adds one calls
// First afterwards, and wakes a worker if that is true. Who parks says so, then leaves, and then does
// the same if there is work. And so does the last one to leave with work in hand.
type Searchers struct {
	Processors int // not changed once it is in use
	n          atomic.Int32
}

// Enter counts one more; false: there are enough, and the caller is to park without a look.
func (s *Searchers) Enter() bool {
	for {
		n := s.n.Load()
		if int(n) >= max(1, s.Processors/2) {
			return false
		}
		if s.n.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// First counts one if nobody searches: the worker that the caller is about to wake.
func (s *Searchers) First() bool { return s.n.Load() == 0 && s.n.CompareAndSwap(0, 1) }

// Leave counts one less, and reports whether that was the last.
func (s *Searchers) Leave() (last bool) { return s.n.Add(-1) == 0 }
