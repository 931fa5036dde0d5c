package modeltest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// clockError is how far the leader's view of a time may differ from the caller's.
const clockError = 100 * time.Millisecond

// startLag is the longest time from the claim of a task to the call of its handler.
func (m *model) startLag(q *queue) time.Duration {
	switch {
	case m.wasCut:
		return lease + time.Second
	case q.has(batch):
		return time.Second + q.batch.Wait
	}
	return time.Second
}

func (m *model) checkStart(a *attempt, t *workqueue.Task[int]) {
	m.checkIdentity(a, t)
	m.checkTimes(a)
	m.checkWorker(a)
	if !a.task.queue.volatile() {
		m.checkPredecessors(a.task)
		m.checkOverlap(a)
		m.checkRates(a)
		m.checkPriority(a.task)
	}
}

func (m *model) checkIdentity(a *attempt, t *workqueue.Task[int]) {
	x, w, q := a.task, a.work, a.task.queue
	m.check(t.ID == x.id && (x.tick || t.Payload == x.payload), "a replaced payload never runs", x, t.Payload)
	m.check(q.volatile() || uint64(t.Claim) > x.claim, "claims grow", x, t.Claim, x.claim)
	m.check(!w.confirmed, "an acknowledged task never runs again", x)
	m.check(!q.config.AtMostOnce || w.successes+w.failures == 0 || q.has(batch) && m.faults > 0, "AtMostOnce", x)
	if m.faults == 0 {
		m.check(w.successes == 0 || w.doubts > 0, "without a fault, a success is not repeated", x)
		m.check(x.redriven || w.doubts > 0 || w.failures < x.maxAttempts && !w.killed, "MaxAttempts", x, w.failures)
	}
	if a.worker.kind == viaAPI {
		return
	}
	var saved int
	resumed, err := t.Resume(&saved)
	m.check(err == nil && (!resumed || saved == t.Payload), "a checkpoint belongs to its payload", x, saved, err)
	m.check(resumed || w.failures == 0 || m.faults > 0 || w.doubts > 0 || q.has(viaAPI) || x.redriven, "the next attempt gets the checkpoint", x)
}

func (m *model) checkTimes(a *attempt) {
	x, q, now := a.task, a.task.queue, a.began
	m.check(now.After(x.notBefore.Add(-clockError)), "no start is early", x, x.notBefore.Sub(now))
	exempt := x.redriven || x.interrupted || x.started && m.faults > 0
	m.check(x.deadline.IsZero() || now.Before(x.deadline.Add(m.startLag(q))) || exempt, "no start is late", x, now.Sub(x.deadline))
	notice := clockError
	if m.faults > 0 {
		notice = m.startLag(q)
	}
	m.check(x.cancelled.IsZero() || now.Before(x.cancelled.Add(notice)), "a cancelled task never starts", x, now.Sub(x.cancelled))
	m.check(!x.purged, "a purged task never starts", x)
	m.check(!q.paused || q.claimed[x.id], "a pause holds", x)
}

func (m *model) checkWorker(a *attempt) {
	x, w := a.task, a.worker
	m.check(x.node == "" || x.node == fmt.Sprint("n", w.node), "a hard Affinity holds", x, w.node)
	if steal := w.queue.config.Steal; w.queue.volatile() && w.node != x.home {
		m.check(!steal.Off && (!steal.SameZone || zone(w.node) == zone(x.home)), "Steal", x, w.node, steal)
	}
	if w.kind != single && w.kind != batch {
		return
	}
	m.check(w.queue.workers.Use == nil || a.ctx.Value(marked{}) == x.id, "middleware wraps each attempt", x)
	most, busy := w.queue.workers.N, 1
	if w.kind == batch {
		most *= w.queue.batch.Size
	}
	for b := range m.running {
		if b.worker == w && (b.ctx.Err() == nil || w.queue.workers.N == 1) {
			busy++
		}
	}
	m.check(busy <= most, "Workers.N", x, busy)
	if w.pool != nil {
		m.checkPool(a)
	}
}

func (m *model) checkPool(a *attempt) {
	w, busy := a.worker, 1
	for b := range m.running {
		if b.worker.pool == w.pool && (b.ctx.Err() == nil || m.plan.poolSize == 1) {
			busy++
		}
	}
	m.check(busy <= m.plan.poolSize, "the size of a Pool", a.task, busy)
	for _, y := range m.tasks {
		q, longest := y.queue, 2*m.startLag(y.queue)
		if q.pooled(w.node) && q.workers.Priority > w.queue.workers.Priority && !q.throttled() && !m.busy(q, w.node) && time.Since(q.lastBusy[w.node]) > longest {
			m.check(m.readyFor(y) < longest, "Workers.Priority", a.task, y.id)
		}
	}
}

func (m *model) checkPredecessors(x *task) {
	for _, y := range x.after {
		m.check(y.succeeded, "After waits for success", x, y.id)
	}
	m.check(!x.final || x.closed, "a group waits for its close", x)
	m.check(x.group == nil || !x.group.started || x.redriven || !x.cancelled.IsZero(), "a group waits for its members", x)
	if q := x.queue; x.debounce != "" {
		m.check(x.number >= q.newest[x.debounce], "the last payload runs last", x, m.tasks[q.newest[x.debounce]].id)
		q.newest[x.debounce] = max(q.newest[x.debounce], x.number)
	}
	if x.order == "" || x.redriven {
		return
	}
	for _, y := range m.tasks[x.number+1:] {
		m.check(y.order != x.order || y.queue != x.queue || !y.started, "a key keeps its order", x, y.id)
	}
}

// holdsClaim reports whether an attempt certainly still counts for the limits of its queue.
func (m *model) holdsClaim(a *attempt) bool {
	cause, q := context.Cause(a.ctx), a.task.queue
	switch {
	case cause == nil:
		return true
	case a.worker.kind == reserved || a.worker.kind == viaAPI:
		return m.faults == 0 && errors.Is(cause, workqueue.ErrCancelled) && time.Since(a.began) < min(timeout, lease)
	case m.faults > 0 || !errors.Is(cause, workqueue.ErrTimeout) && !errors.Is(cause, workqueue.ErrCancelled):
		return false
	}
	strict := q.config.Concurrency == 1 && q.changed.Equal(m.began)
	return strict || time.Since(a.began) < lease
}

func (m *model) checkOverlap(a *attempt) {
	x, q := a.task, a.task.queue
	all, ofTenant := 1, 1
	for b := range m.running {
		y := b.task
		if !m.holdsClaim(b) {
			continue
		}
		m.check(y.group != x || y.redriven, "a group waits for its members", x, y.id)
		if y.queue != q {
			continue
		}
		m.check(y != x, "one attempt at a time", x)
		m.check(x.order == "" || y.order != x.order, "one task of an order key at a time", x, y.id)
		if all++; x.fair != "" && y.fair == x.fair {
			ofTenant++
		}
	}
	if !q.claimed[x.id] {
		m.check(all <= cmp.Or(q.overrides.Concurrency, q.config.Concurrency, all), "Concurrency", x, all)
		m.check(ofTenant <= cmp.Or(q.overrides.ConcurrencyPerKey, q.config.ConcurrencyPerKey, ofTenant), "ConcurrencyPerKey", x, ofTenant)
	}
}

func (m *model) checkRates(a *attempt) {
	q := a.task.queue
	m.checkRate(a, "Rate", "", cmp.Or(q.overrides.Rate, q.config.Rate))
	if key := a.task.fair; key != "" {
		m.checkRate(a, "RatePerKey", key, cmp.Or(q.overrides.RatePerKey, q.config.RatePerKey))
	}
}

// checkRate checks every interval that ends with this start.
func (m *model) checkRate(a *attempt, promise, key string, rate workqueue.Rate) {
	q := a.task.queue
	if rate.Starts == 0 || rate.Starts == workqueue.Unlimited || q.claimed[a.task.id] {
		return
	}
	q.starts[key] = append(q.starts[key], a.began)
	starts := q.starts[key]
	for i, first := range starts {
		span := min(a.began.Sub(first)+m.startLag(q), a.began.Sub(q.changed)) + clockError
		allowed := rate.Burst + int(span*time.Duration(rate.Starts)/rate.Per)
		m.check(len(starts)-i <= allowed, promise, a.task, len(starts)-i, span, rate)
	}
}
