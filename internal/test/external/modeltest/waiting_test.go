package modeltest

import (
	"cmp"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// readyFor returns for how long a task has certainly waited for nothing but a worker or a limit of its queue.
func (m *model) readyFor(x *task) time.Duration {
	q := x.queue
	held := x.after != nil || x.final || x.order != "" || x.affine || x.fair != "" && q.throttlesKeys()
	gone := x.started || x.delivered || x.interrupted || x.purged || !x.cancelled.IsZero() || !x.deadline.IsZero()
	if held || gone || x.revised || q.paused || m.faults > 0 {
		return 0
	}
	return min(time.Since(x.submitted), time.Since(x.due), time.Since(q.resumed), time.Since(q.changed))
}

func limited(override, configured int) bool {
	limit := cmp.Or(override, configured)
	return limit != 0 && limit != workqueue.Unlimited
}

func (q *queue) throttled() bool {
	return limited(q.overrides.Concurrency, q.config.Concurrency) || limited(q.overrides.Rate.Starts, q.config.Rate.Starts)
}

func (q *queue) throttlesKeys() bool {
	return limited(q.overrides.ConcurrencyPerKey, q.config.ConcurrencyPerKey) || limited(q.overrides.RatePerKey.Starts, q.config.RatePerKey.Starts)
}

// checkPriority allows for the time from the claim to the start of both tasks.
func (m *model) checkPriority(x *task) {
	if x.started || x.affine {
		return
	}
	for _, y := range m.tasks {
		m.check(y.queue != x.queue || y.priority <= x.priority || m.readyFor(y) < 2*m.startLag(x.queue), "higher priorities run first", x, y.id)
	}
}

// checkIdleWorkers finds tasks that a busy node keeps from an idle one.
func (m *model) checkIdleWorkers() {
	defer m.lock()()
	for _, x := range m.tasks {
		q, longest := x.queue, m.startLag(x.queue)+500*time.Millisecond
		if m.readyFor(x) < longest || q.throttled() {
			continue
		}
		for i := range m.plan.nodes {
			barred := q.volatile() && i != x.home && (q.config.Steal.Off || q.config.Steal.SameZone)
			occupied := false
			for _, other := range m.queues {
				if other == q || other.pooled(i) && q.pooled(i) {
					occupied = occupied || time.Since(other.lastBusy[i]) < longest || m.busy(other, i)
				}
			}
			m.check(barred || occupied, "no task waits while a node idles", x, i)
		}
	}
}

func (m *model) busy(q *queue, node int) bool {
	for a := range m.running {
		if a.task.queue == q && a.worker.node == node {
			return true
		}
	}
	return false
}
