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
	if q == nil || n == 0 {
		return
	}
	q.Attempts[o].Add(n)
	if o == Failed || o == Overloaded {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.streak = streak{q.failing() + n, q.Attempts[Done].Load(), time.Now()}
	}
}

// CountBlocking adds n to the hung handlers that keep other tasks from starting, because a limit of
// one or a strict pool applies.
func (q *Queue) CountBlocking(n int64) {
	if q != nil {
		q.Blocking.Add(n)
	}
}

// streak is a run of failed attempts. A success ends it without taking a lock, by changing the count of Done.
type streak struct {
	length, done uint64
	last         time.Time
}

// streakGap is the time without a failure that also ends a streak.
const streakGap = 5 * time.Minute

// Failing returns how many recent attempts in a row were Failed or Overloaded.
func (q *Queue) Failing() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.failing()
}

func (q *Queue) failing() uint64 {
	if q.streak.done != q.Attempts[Done].Load() || time.Since(q.streak.last) > streakGap {
		return 0
	}
	return q.streak.length
}

// Track adds a source for OldestRunning. The queues beyond the label limit share one series.
func (q *Queue) Track(oldest func() time.Duration) (untrack func()) {
	if q == nil {
		return func() {}
	}
	return q.oldest.add(oldest)
}

// OldestRunning returns the age of the oldest attempt that is running, or 0.
func (q *Queue) OldestRunning() time.Duration { return q.oldest.largest() }

// TrackLostTogether adds a source for LostTogether.
func (q *Queue) TrackLostTogether(count func() int) (untrack func()) {
	if q == nil {
		return func() {}
	}
	return q.lostTogether.add(count)
}

// LostTogether returns how many tasks of a volatile queue keep losing their workers together.
func (q *Queue) LostTogether() int { return q.lostTogether.largest() }
