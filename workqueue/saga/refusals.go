package saga

import (
	"sync"
	"time"
)

const (
	refusalShare   = 5                    // refusals take at most one part in this many of the workers' time
	minRefusalGap  = 5 * time.Millisecond // limits the load on the cluster, however many workers there are
	maxRefusalCost = time.Second          // a refusal that took longer has met an outage, and says nothing about the next
)

// refusals spaces out the returns of the runs that one Handle call has refused. The queue starts a task that returns
// before any new one, so thousands of them would otherwise take all workers.
type refusals struct {
	workers int

	mu   sync.Mutex
	last time.Time // the latest return that has been scheduled
}

// schedule returns the least pause for a run whose refusal has occupied a worker for took.
func (f *refusals) schedule(took time.Duration) time.Duration {
	gap := max(min(took, maxRefusalCost)*refusalShare/time.Duration(f.workers), minRefusalGap)

	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	pause := min(max(f.last.Sub(now), 0)+gap, maxPause)
	f.last = now.Add(pause)
	return pause
}

// round is how long a run that is refused now would pause because of the others.
func (f *refusals) round() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return max(time.Until(f.last), 0)
}
