package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/clatter-go/clatter/node/internal/prom"
)

// labelledQueues returns the queues that get gauges of their own, those in trouble first, and one
// entry that stands for all the others.
func labelledQueues(all []QueueReport) []QueueReport {
	if len(all) <= prom.MaxQueueLabels {
		return all
	}
	var own []QueueReport
	rest := QueueReport{Name: prom.OtherQueues}
	for _, q := range byUrgency(all) {
		if len(own) < prom.MaxQueueLabels && q.Name != prom.OtherQueues {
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
		rest.LostTogether += q.LostTogether
		rest.Groups += q.Groups
		rest.Throttled += q.Throttled
		rest.Overridden, rest.PercentFull = rest.Overridden || q.Overridden, max(rest.PercentFull, q.PercentFull)
		rest.PercentDead = max(rest.PercentDead, q.PercentDead)
		rest.Paused, rest.Oldest = rest.Paused || q.Paused, max(rest.Oldest, q.Oldest)
	}
	return append(own, rest)
}

func byUrgency(all []QueueReport) []QueueReport {
	troubled := func(q QueueReport) float64 {
		return truth(q.Oldest > time.Minute || q.Paused || q.Overridden || q.PercentFull >= 100 || q.Dead+q.Retry+q.OverdueSchedules+q.LostTogether > 0)
	}
	return slices.SortedFunc(slices.Values(all), func(a, b QueueReport) int {
		return cmp.Or(
			cmp.Compare(troubled(b), troubled(a)),
			cmp.Compare(truth(b.Failed > 0), truth(a.Failed > 0)),
			cmp.Compare(b.Ready, a.Ready),
			cmp.Compare(a.Name, b.Name),
		)
	})
}

// queueCounters adds the counters of the queues.
func (s *State) queueCounters(t *exposition, counters *prom.QueueCounters) {
	var all []prom.Queue
	for _, q := range byUrgency(s.Queues.First) {
		all = append(all, prom.Queue{Name: q.Name, Succeeded: q.Succeeded, Failed: q.Failed})
	}
	counters.Observe(s.Clock, all, !s.Stale && len(all) >= s.Queues.Total)
	totals := tableOf(t, counters.Totals(), func(q prom.Queue) []string { return []string{q.Name} }, "queue")
	totals.add("counter", "clatter_queue_succeeded_total", "Tasks of a durable queue that were ever done or discarded.",
		func(q prom.Queue) float64 { return float64(q.Succeeded) })
	totals.add("counter", "clatter_queue_failed_total", "Tasks that were ever dead or cancelled.",
		func(q prom.Queue) float64 { return float64(q.Failed) })
}
