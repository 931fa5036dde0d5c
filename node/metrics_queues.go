package node

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	maxQueueLabels = 100
	otherQueues    = "other"
)

// labelledQueues returns the queues that get gauges of their own, those in trouble first, and one
// entry that stands for all the others.
func labelledQueues(all []QueueReport) []QueueReport {
	if len(all) <= maxQueueLabels {
		return all
	}
	var own []QueueReport
	rest := QueueReport{Name: otherQueues}
	for _, q := range byUrgency(all) {
		if len(own) < maxQueueLabels && q.Name != otherQueues {
			own = append(own, q)
			continue
		}
		rest.Ready += q.Ready
		rest.Scheduled += q.Scheduled
		rest.Waiting += q.Waiting
		rest.Running += q.Running
		rest.Retry += q.Retry
		rest.Dead += q.Dead
		rest.Done += q.Done
		rest.OverdueSchedules += q.OverdueSchedules
		rest.Expired += q.Expired
		rest.Groups += q.Groups
		rest.Overridden, rest.PercentFull = rest.Overridden || q.Overridden, max(rest.PercentFull, q.PercentFull)
		rest.Paused, rest.Oldest = rest.Paused || q.Paused, max(rest.Oldest, q.Oldest)
	}
	return append(own, rest)
}

func byUrgency(all []QueueReport) []QueueReport {
	troubled := func(q QueueReport) float64 {
		return truth(q.Oldest > time.Minute || q.Paused || q.Overridden || q.PercentFull >= 100 || q.Dead+q.Retry+q.OverdueSchedules > 0)
	}
	return slices.SortedFunc(slices.Values(all), func(a, b QueueReport) int {
		return cmp.Or(cmp.Compare(troubled(b), troubled(a)), cmp.Compare(truth(b.Failed > 0), truth(a.Failed > 0)), cmp.Compare(b.Ready, a.Ready), cmp.Compare(a.Name, b.Name))
	})
}

// queueCounters turns the cluster's counts, which a restore or a deletion lowers, into counters. A
// queue keeps its label while it exists: Prometheus would miss an increase that came with a move.
type queueCounters struct {
	clock  time.Duration // of the newest state
	queues map[string]countedQueue
	totals map[string]queueCounts // by label; that of a deleted queue stays until its slot is needed
}

type queueCounts struct{ succeeded, failed int }

type countedQueue struct {
	label string
	last  queueCounts
}

// observe adds what has happened since the last state. It ignores an older one.
func (c *queueCounters) observe(s *State) {
	if c.queues == nil {
		c.queues, c.totals = map[string]countedQueue{}, map[string]queueCounts{otherQueues: {}}
	}
	if s.Clock < c.clock {
		return
	}
	c.clock = s.Clock
	whole := !s.Stale && len(s.Queues.First) >= s.Queues.Total
	if whole {
		c.forgetDeleted(s.Queues.First)
	}
	for _, q := range byUrgency(s.Queues.First) {
		was, known := c.queues[q.Name]
		if !known {
			was.label = otherQueues
			if _, kept := c.totals[q.Name]; kept || len(c.totals) <= maxQueueLabels {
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

func (c *queueCounters) forgetDeleted(all []QueueReport) {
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
		if label != otherQueues && !exists[label] && len(c.totals)-1+wanted > maxQueueLabels {
			delete(c.totals, label)
		}
	}
}

func (c *queueCounters) metrics(t *exposition) {
	used := map[string]bool{}
	for _, q := range c.queues {
		used[q.label] = true
	}
	labels := slices.Sorted(maps.Keys(used))
	t.family("counter", "clatter_queue_succeeded_total", "Tasks of a durable queue that were ever done or discarded.", "queue")
	for _, label := range labels {
		t.sample(float64(c.totals[label].succeeded), label)
	}
	t.family("counter", "clatter_queue_failed_total", "Tasks that were ever dead or cancelled.", "queue")
	for _, label := range labels {
		t.sample(float64(c.totals[label].failed), label)
	}
}
