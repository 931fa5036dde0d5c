package modeltest

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// behavior is what the handler does with a payload. Only fails and dies apply beyond the first attempt,
// and those only until a redrive.
type behavior string

const (
	succeeds behavior = "succeeds"
	flaky    behavior = "flaky"
	fails    behavior = "fails"
	dies     behavior = "dies"
	discards behavior = "discards"
	snoozes  behavior = "snoozes"
	retries  behavior = "retries" // with RetryAfter
	panics   behavior = "panics"
	slow     behavior = "slow"  // it runs until its context ends
	hangs    behavior = "hangs" // it returns more than a lease after its timeout
)

var behaviors = []behavior{flaky, fails, dies, discards, snoozes, retries, panics, slow, hangs}

const snooze = 900 * time.Millisecond

var (
	errFailed = errors.New("the handler's own failure")
	errFatal  = errors.New("the handler's own fatal failure")
	errPanic  = errors.New("the handler's own panic")
)

// attempt is a call of a handler for one task.
type attempt struct {
	ctx    context.Context
	worker *worker
	task   *task
	work   *work
	began  time.Time
}

// sleep reports whether d has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// attempt is the handler of every kind of worker.
func (m *model) attempt(ctx context.Context, w *worker, t *workqueue.Task[int]) error {
	a := &attempt{ctx: ctx, worker: w, began: time.Now()}
	b, ok := m.begin(a, t)
	if !ok {
		return context.Cause(ctx)
	}
	err := a.perform(b)
	if w.kind != viaAPI {
		if err := errors.Join(t.SetResult(t.Payload), t.Checkpoint(t.Payload)); err != nil {
			m.t.Error(err)
		}
	}
	m.end(a, b, err)
	return err
}

// begin checks and records the start of an attempt, and returns what it is to do.
func (m *model) begin(a *attempt, t *workqueue.Task[int]) (_ behavior, ok bool) {
	defer m.lock()()
	m.logf("start %s payload %d attempt %d on n%d (%v)", t.ID, t.Payload, t.Attempt, a.worker.node, context.Cause(a.ctx))
	if t.Payload < 0 {
		a.work = m.works[m.tickTask(a.worker.queue, t).payload]
	} else {
		a.work = m.works[t.Payload]
	}
	w, x := a.work, a.work.task
	if x == nil {
		m.check(false, "a refused payload never runs", nil, t.ID, t.Payload)
		return "", false
	}
	if a.task = x; a.ctx.Err() != nil { // such work has been told to stop, and no limit applies to it
		w.doubts++
		x.interrupted = true
		return "", false
	}
	m.checkStart(a, t)
	w.runs++
	x.started, x.claim, x.queue.lastStart, m.running[a] = true, uint64(t.Claim), a.began, true
	lasting := w.behavior == fails || w.behavior == dies
	if lasting && x.redriven || !lasting && w.runs > 1 {
		return succeeds, true
	}
	if a.worker.kind == viaAPI && (w.behavior == discards || w.behavior == retries) { // the API lacks these
		return succeeds, true
	}
	return w.behavior, true
}

func (a *attempt) perform(b behavior) error {
	takes, lingers := a.work.takes, 50*time.Millisecond
	switch b {
	case hangs:
		takes, lingers = time.Minute, lease+500*time.Millisecond
	case slow:
		takes, lingers = time.Minute, 300*time.Millisecond
	}
	if !sleep(a.ctx, takes) {
		sleep(context.WithoutCancel(a.ctx), lingers)
		return context.Cause(a.ctx)
	}
	switch b {
	case flaky, fails:
		return errFailed
	case dies:
		return workqueue.Dead(errFatal)
	case discards:
		return workqueue.Discard(errFailed)
	case snoozes:
		return workqueue.Snooze(snooze)
	case retries:
		return workqueue.RetryAfter(snooze, errFailed)
	case panics:
		return errPanic
	}
	return nil
}

func (m *model) end(a *attempt, b behavior, err error) {
	now, cause := time.Now(), context.Cause(a.ctx)
	defer m.lock()()
	x, w := a.task, a.work
	m.logf("end %s: %v (%v)", x.id, err, context.Cause(a.ctx))
	delete(m.running, a)
	x.queue.lastBusy[a.worker.node] = now
	m.check(now.Sub(a.began) < time.Minute, "a handler's context ends after its Timeout", x)
	switch {
	case cause != nil && errors.Is(err, cause):
		timedOut := errors.Is(cause, workqueue.ErrTimeout)
		x.interrupted = x.interrupted || !timedOut
		// An attempt does not count if it ends by a shutdown, or by the timeout of another task in its batch.
		excused := errors.Is(cause, workqueue.ErrDraining) || timedOut && now.Sub(a.began) < x.timeout
		if !excused || a.worker.kind == reserved || a.worker.kind == viaAPI || x.queue.config.AtMostOnce {
			w.doubts++
		}
	case err == nil || b == discards:
		w.successes++
		x.succeeded = true
	case b == dies:
		w.killed = true
	case b != snoozes:
		w.failures++
	}
	if cause == nil && err != nil && (b == snoozes || b == retries) {
		x.askedFor = now.Add(snooze)
		if a.worker.kind != batch {
			m.reportDelay(x)
		}
	}
}

// reportDelay is called when the handler of x returns. A delay that it has asked for counts only from then on,
// because a fault can lose the outcome of a task whose batch is still running.
func (m *model) reportDelay(x *task) {
	if !x.askedFor.IsZero() && m.faults == 0 {
		x.notBefore = x.askedFor
	}
	x.askedFor = time.Time{}
}

func (m *model) runs(x *task) bool {
	for a := range m.running {
		if a.task == x {
			return true
		}
	}
	return false
}
