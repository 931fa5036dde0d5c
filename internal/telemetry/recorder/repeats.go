package recorder

import (
	"sync"
	"time"
)

// repeatGap is how long a series of restarts lasts beyond the time that the next attempt is expected to take.
// A refused task is retried within 30 s, but it may wait for a worker, or run on other nodes in between.
const repeatGap = 5 * time.Minute

// Repeats is a series of restarts that have repeated the children of a queue's tasks.
type Repeats struct {
	Children    uint64
	First, Last time.Time
}

type repeatCounter struct {
	mu     sync.Mutex
	total  uint64
	series Repeats
	until  time.Time // the series is over unless an attempt that began before then restarts
}

// RepeatChildren counts the n children of an attempt that a refusal has restarted after it ran for took.
func (q *Queue) RepeatChildren(n uint64, took time.Duration) {
	if q == nil {
		return
	}
	c, now := &q.repeats, time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()

	if now.Add(-took).After(c.until) {
		c.series = Repeats{First: now}
	}
	c.total, c.series.Children, c.series.Last = c.total+n, c.series.Children+n, now
	if until := now.Add(took + repeatGap); until.After(c.until) {
		c.until = until
	}
}

// ChildrenRepeated returns the count of RepeatChildren, and the current series, which is zero if there is none.
func (q *Queue) ChildrenRepeated() (total uint64, current Repeats) {
	c := &q.repeats
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().After(c.until) {
		return c.total, Repeats{}
	}
	return c.total, c.series
}
