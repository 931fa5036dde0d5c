package recorder

import "time"

// Outcome says how an attempt of a task ended. node.AttemptCounts describes the values.
type Outcome uint8

// The outcomes.
const (
	Done Outcome = iota
	Failed
	Dead
	Discarded
	Snoozed
	Interrupted
	Overloaded
	Undecodable
	outcomes
)

// Ended counts n attempts.
func (q *Queue) Ended(o Outcome, n uint64) {
	if q != nil && n > 0 {
		q.Attempts[o].Add(n)
	}
}

// Track adds a source for OldestRunning. The queues beyond the label limit share one series.
func (q *Queue) Track(oldest func() time.Duration) {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.oldest = append(q.oldest, oldest)
}

// OldestRunning returns the age of the oldest attempt that is running, or 0.
func (q *Queue) OldestRunning() (age time.Duration) {
	q.mu.Lock()
	sources := q.oldest
	q.mu.Unlock()
	for _, oldest := range sources {
		age = max(age, oldest())
	}
	return age
}
