package modeltest

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

// liftLimits removes all that holds tasks back.
func (m *model) liftLimits() {
	defer m.lock()()
	ctx, cancel := m.callContext()
	defer cancel()
	for _, q := range m.queues {
		if q.volatile() {
			continue
		}
		h := q.handles[0]
		q.paused, q.changed = false, time.Now()
		q.overrides = workqueue.Overrides{Concurrency: workqueue.Unlimited, ConcurrencyPerKey: workqueue.Unlimited, Rate: workqueue.Rate{Starts: workqueue.Unlimited}}
		q.overrides.RatePerKey, q.overrides.MaxReadyPerKey = q.overrides.Rate, workqueue.Unlimited
		require.NoError(m.t, errors.Join(h.Resume(ctx), h.Override(ctx, q.overrides)))
		if q.schedule.exists {
			require.NoError(m.t, h.RemoveCron(ctx, scheduleName))
		}
	}
	for _, x := range m.tasks {
		x.closed = x.closed || x.final && x.queue.handles[0].CloseGroup(ctx, x.id) == nil
	}
	m.logf("limits lifted")
}

// finishTasks waits until the queues are empty or have made no progress for a while.
func (m *model) finishTasks() {
	const (
		patience = 20 * time.Second
		idleFor  = 4 * time.Second
	)
	m.liftLimits()
	progress, last := time.Now(), 0
	idleSince := [2]time.Time{progress, progress}
	for ; time.Since(progress) < patience; sleep(m.t.Context(), 500*time.Millisecond) {
		left := 0
		for k, q := range m.queues {
			ready, all := m.count(q)
			left += all
			unlock := m.lock()
			busy := slices.ContainsFunc(slices.Collect(maps.Keys(m.running)), func(a *attempt) bool { return a.task.queue == q })
			if busy || m.waitsForPools(q) || ready == 0 || q.lastStart.After(idleSince[k]) {
				idleSince[k] = time.Now()
			}
			if time.Since(idleSince[k]) >= idleFor {
				m.checkNothingCanStart(q)
			}
			unlock()
		}
		if left == 0 {
			return
		}
		if left != last {
			progress, last = time.Now(), left
		}
	}
}

// waitsForPools reports whether all workers of q are in pools that are full.
func (m *model) waitsForPools(q *queue) bool {
	running := make([]int, m.plan.nodes)
	for a := range m.running {
		if a.worker.pool != nil {
			running[a.worker.node]++
		}
	}
	for i, n := range running {
		if !q.pooled(i) || n < m.plan.poolSize {
			return false
		}
	}
	return true
}

// checkNothingCanStart is for a queue whose workers idle although Stats counts ready tasks.
func (m *model) checkNothingCanStart(q *queue) {
	const promise = "no task is ready while all workers idle"
	if q.volatile() {
		m.check(false, promise, nil, q.name, q.kinds)
		return
	}
	for id, info := range m.list(q.handles[0], workqueue.Filter{States: []string{"ready"}}) {
		m.check(info.Waiting.Reason == workqueue.WaitOrderKey, promise, nil, id, info.Waiting, q.kinds)
	}
}

func (m *model) count(q *queue) (ready, unfinished int) {
	handles := q.handles[:1]
	if q.volatile() {
		handles = q.handles
	}
	for _, h := range handles {
		s := m.stats(h)
		ready, unfinished = ready+s.Ready, unfinished+s.Ready+s.Scheduled+s.Waiting+s.Running+s.Retry
	}
	return ready, unfinished
}

// audit accounts for every task.
func (m *model) audit() {
	defer m.lock()()
	ctx, cancel := m.callContext()
	defer cancel()
	all := map[workqueue.TaskID]workqueue.TaskInfo{}
	for _, q := range m.queues {
		if !q.volatile() {
			listed := m.list(q.handles[0], workqueue.Filter{})
			m.auditEnds(ctx, q, listed)
			maps.Copy(all, listed)
		}
	}
	for _, x := range m.tasks {
		if x.lost {
			continue
		}
		h, info := x.queue.handles[x.home], all[x.id]
		if x.queue.volatile() {
			var err error
			info, err = h.Info(ctx, x.id)
			require.NoError(m.t, err)
		}
		m.logf("audit %s: %s %q %v", x.id, info.State, info.Err, info.Waiting)
		m.auditState(x, info)
		m.auditKeptPayload(x, info)
		m.auditGroup(x, info.Members, all)
		if info.State == "done" && !x.tick && x.queue.config.Retention == 0 && m.oneIn(8) {
			var value int
			result, err := h.Wait(ctx, x.id)
			m.check(err == nil && result.Into(&value) == nil && value == x.payload, "Wait returns the result", x, result, err)
		}
	}
}

func (m *model) auditState(x *task, info workqueue.TaskInfo) {
	w := m.works[x.payload]
	m.check(x.cancelled.IsZero() || info.State == "cancelled" || info.State == "", "a cancelled task stays cancelled", x, info.State)
	switch info.State {
	case "":
		mayHaveEnded := w.successes > 0 || !x.cancelled.IsZero() || m.superseded(x) || m.mayHaveFailed(x) ||
			!x.deadline.IsZero() || x.after != nil || m.faults >= 3
		m.check(x.purged || x.queue.config.Retention != 0 && mayHaveEnded, "nothing is lost", x)
	case "done", "discarded":
		m.check(w.successes > 0, "a task is done only after a success", x)
	case "cancelled":
		m.check(!x.cancelled.IsZero() || m.superseded(x), "no task is cancelled without a cause", x, info.Err)
	case "dead":
		expired := info.Err == "deadline" && (x.tick || !x.deadline.IsZero() && time.Now().After(x.deadline.Add(-clockError)))
		orphaned := info.Attempts == 0 && x.after != nil
		crashed := info.Lost >= 3 || x.queue.config.AtMostOnce && m.faults > 0
		m.check(m.mayHaveFailed(x) || expired || orphaned || crashed, "no task dies without its own cause", x, info.Err, w.failures, w.doubts)
	default:
		m.check(false, "nothing is stuck", x, info.State, info.Waiting)
	}
}

func (m *model) mayHaveFailed(x *task) bool {
	w := m.works[x.payload]
	failures := w.failures + w.doubts
	for a := range m.running {
		if a.work == w { // it hangs
			failures++
		}
	}
	return w.killed || failures >= x.maxAttempts
}

func (m *model) superseded(x *task) bool {
	return x.debounce != "" && slices.ContainsFunc(m.tasks[x.number+1:], func(y *task) bool { return y.queue == x.queue && y.debounce == x.debounce })
}

func (m *model) auditGroup(x *task, g *workqueue.GroupInfo, all map[workqueue.TaskID]workqueue.TaskInfo) {
	if g == nil {
		return
	}
	var want workqueue.GroupInfo
	for _, y := range x.members {
		if y.id == "" { // refused, or a duplicate
			continue
		}
		want.Total++
		switch all[y.id].State {
		case "done", "discarded":
			want.Succeeded++
		case "dead":
			want.Dead++
		}
	}
	m.check(g.Total == want.Total && g.Succeeded >= want.Succeeded && g.Dead >= want.Dead, "a group counts its members", x, *g, want)
}

// deleteQueues stops the workers and deletes the durable queues, if the plan says so.
func (m *model) deleteQueues() {
	if m.plan.deletion == nil || m.t.Failed() {
		return
	}
	for _, stop := range m.stops {
		stop()
	}
	m.workers.Wait()
	ctx, cancel := m.callContext()
	defer cancel()
	for _, q := range m.queues {
		if q.volatile() {
			continue
		}
		h := q.handles[0]
		err := h.Delete(ctx, *m.plan.deletion)
		// A crashed worker keeps its queue in use until its session ends.
		for errors.Is(err, workqueue.ErrInUse) && (m.plan.deletion.Force || m.stats(h).Dead == 0) && sleep(ctx, 500*time.Millisecond) {
			err = h.Delete(ctx, *m.plan.deletion)
		}
		left := len(m.list(h, workqueue.Filter{}))
		kept := errors.Is(err, workqueue.ErrInUse) && !m.plan.deletion.Force && left > 0
		m.check(err == nil && left == 0 || kept, "Delete removes a queue without workers", nil, q.name, left, err)
	}
}
