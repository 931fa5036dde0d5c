package recorder

import (
	"sync"
	"time"
)

// lossCounter counts what a limit has cost a queue, and remembers when that last happened.
type lossCounter struct {
	mu   sync.Mutex
	n    uint64
	last time.Time
}

func (c *lossCounter) add(n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n > 0 {
		c.n, c.last = c.n+n, time.Now()
	}
}

func (c *lossCounter) read() (n uint64, last time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.n, c.last
}

// DropDead counts n dead tasks that a limit has dropped before their retention ended.
func (q *Queue) DropDead(n uint64) {
	if q != nil {
		q.deadDropped.add(n)
	}
}

// DeadDropped returns the count of DropDead, and when it last grew.
func (q *Queue) DeadDropped() (n uint64, last time.Time) { return q.deadDropped.read() }

// RefuseCheckpoint counts a checkpoint that a limit has refused.
func (q *Queue) RefuseCheckpoint() {
	if q != nil {
		q.checkpointsRefused.add(1)
	}
}

// CheckpointsRefused returns the count of RefuseCheckpoint, and when it last grew.
func (q *Queue) CheckpointsRefused() (n uint64, last time.Time) { return q.checkpointsRefused.read() }

// RefuseAtKeyCap counts a submit that the cap of a fair key has refused.
func (q *Queue) RefuseAtKeyCap() {
	if q != nil {
		q.KeyFull.Add(1)
	}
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
