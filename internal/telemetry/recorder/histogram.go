package recorder

import (
	"math"
	"sync/atomic"
	"time"
)

// Bounds are the inclusive upper bounds of a histogram's buckets. A last bucket has no bound.
var Bounds = [...]time.Duration{
	250 * time.Microsecond, time.Millisecond, 2500 * time.Microsecond, 10 * time.Millisecond,
	25 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond, time.Second,
	2500 * time.Millisecond, 10 * time.Second, 30 * time.Second, 2 * time.Minute,
	5 * time.Minute, 30 * time.Minute,
}

// Histogram counts durations.
type Histogram struct {
	counts [len(Bounds) + 1]atomic.Uint64
	// The bits of a float64 of seconds. With 100,000 holds at a time, nanoseconds would overflow in a day.
	sum atomic.Uint64
}

// add counts d, or zero if d is negative, weight times.
func (h *Histogram) add(d time.Duration, weight uint64) {
	d = max(d, 0)
	i := 0
	for i < len(Bounds) && d > Bounds[i] {
		i++
	}
	h.counts[i].Add(weight)
	seconds := float64(d) * float64(weight) / float64(time.Second)
	for {
		old := h.sum.Load()
		if h.sum.CompareAndSwap(old, math.Float64bits(math.Float64frombits(old)+seconds)) {
			return
		}
	}
}

// Load returns the count of each bucket and the sum in seconds. A duration that is being added
// may be in only one of them.
func (h *Histogram) Load() (counts [len(Bounds) + 1]uint64, sum float64) {
	for i := range counts {
		counts[i] = h.counts[i].Load()
	}
	return counts, math.Float64frombits(h.sum.Load())
}
