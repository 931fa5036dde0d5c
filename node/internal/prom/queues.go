package prom

import (
	"maps"
	"slices"
	"time"
)

// At most MaxQueueLabels queues have a label of their own. The rest share OtherQueues.
const (
	MaxQueueLabels = 100
	OtherQueues    = "other"
)

// Queue has the counts of a queue, or of all queues with one label.
type Queue struct {
	Name              string
	Succeeded, Failed int
}

// QueueCounters turns the cluster's counts, which a restore or a deletion lowers, into counters. A
// queue keeps its label while it exists: Prometheus would miss an increase that came with a move.
type QueueCounters struct {
	clock  time.Duration // of the newest state
	queues map[string]countedQueue
	totals map[string]queueCounts // by label; that of a deleted queue stays until its slot is needed
}

type queueCounts struct{ succeeded, failed int }

type countedQueue struct {
	label string
	last  queueCounts
}

// Observe adds what has happened since the last state, and ignores an older one. New queues get labels in
// the order of all. whole says that the state is current and that all has every queue.
func (c *QueueCounters) Observe(clock time.Duration, all []Queue, whole bool) {
	if c.queues == nil {
		c.queues, c.totals = map[string]countedQueue{}, map[string]queueCounts{OtherQueues: {}}
	}
	if clock < c.clock {
		return
	}
	c.clock = clock
	if whole {
		c.forgetDeleted(all)
	}
	for _, q := range all {
		was, known := c.queues[q.Name]
		if !known {
			was.label = OtherQueues
			if _, kept := c.totals[q.Name]; kept || len(c.totals) <= MaxQueueLabels {
				was.label = q.Name
			}
		}
		now := queueCounts{max(q.Succeeded, was.last.succeeded), max(q.Failed, was.last.failed)}
		total := c.totals[was.label]
		c.totals[was.label] = queueCounts{total.succeeded + now.succeeded - was.last.succeeded, total.failed + now.failed - was.last.failed}
		if whole { // a lower count is then no old reading
			now = queueCounts{q.Succeeded, q.Failed}
		}
		c.queues[q.Name] = countedQueue{was.label, now}
	}
}

func (c *QueueCounters) forgetDeleted(all []Queue) {
	exists, wanted := make(map[string]bool, len(all)), 0
	for _, q := range all {
		exists[q.Name] = true
		_, known := c.queues[q.Name]
		if _, kept := c.totals[q.Name]; !known && !kept {
			wanted++
		}
	}
	maps.DeleteFunc(c.queues, func(name string, _ countedQueue) bool { return !exists[name] })
	for label := range c.totals {
		if label != OtherQueues && !exists[label] && len(c.totals)-1+wanted > MaxQueueLabels {
			delete(c.totals, label)
		}
	}
}

// Totals returns the counters of the labels in use, sorted by label.
func (c *QueueCounters) Totals() (totals []Queue) {
	used := map[string]bool{}
	for _, q := range c.queues {
		used[q.label] = true
	}
	for _, label := range slices.Sorted(maps.Keys(used)) {
		totals = append(totals, Queue{label, c.totals[label].succeeded, c.totals[label].failed})
	}
	return totals
}
