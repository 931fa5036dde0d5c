package recorder

import "time"

// deadTasks is what the limits on dead tasks do to a queue. Queue.mu guards it.
type deadTasks struct {
	dropped  uint64
	lastDrop time.Time
}

// DropDead counts n dead tasks that a limit has dropped before their retention ended.
func (q *Queue) DropDead(n uint64) {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.dead.dropped += n
	if n > 0 {
		q.dead.lastDrop = time.Now()
	}
}

// DeadDropped returns the count of DropDead, and when it last grew.
func (q *Queue) DeadDropped() (n uint64, last time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.dead.dropped, q.dead.lastDrop
}

// TrackDead adds a source for DeadPercent.
func (q *Queue) TrackDead(percent func() int) (untrack func()) {
	if q == nil {
		return func() {}
	}
	return q.deadPercent.add(percent)
}

// DeadPercent returns how much a volatile queue uses of its limit on dead tasks.
func (q *Queue) DeadPercent() int { return q.deadPercent.largest() }
