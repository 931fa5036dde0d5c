package executor

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// Timed is the context of an attempt with a timeout. Like a [leash], it makes a real context only
// when somebody waits for its end, or when the time is over.
type Timed struct {
	lazyContext
	parent   context.Context
	deadline time.Time
	alarm    *alarm
}

// alarm is a timer that is used for one attempt after another, until it has fired.
type alarm struct {
	executor *Executor
	timer    *time.Timer
	ctx      *Timed
	job      *Job
	returned chan struct{} // closed when the handler has returned, if the timer has fired
	watched  chan struct{} // closed when ring returns
}

// Start sets up the context for an attempt of j. The caller must call Stop when the handler has returned.
func (t *Timed) Start(parent context.Context, x *Executor, j *Job, timeout time.Duration) {
	t.parent, t.deadline = parent, time.Now().Add(timeout)
	a, _ := x.alarms.Get().(*alarm)
	if a == nil {
		a = &alarm{executor: x, returned: make(chan struct{}), watched: make(chan struct{})}
		a.timer = time.AfterFunc(time.Hour, a.ring)
	}
	t.alarm, a.ctx, a.job = a, t, j
	a.timer.Reset(timeout)
}

// Stop ends the context and the watch of its handler.
func (t *Timed) Stop() {
	if a := t.alarm; a.timer.Stop() {
		a.ctx, a.job = nil, nil
		a.executor.alarms.Put(a)
	} else {
		close(a.returned)
		<-a.watched
	}
	t.end(t.parent)
}

func (a *alarm) ring() {
	defer close(a.watched)
	a.executor.watchOverdue(a.ctx, a.job, a.returned)
}

// Deadline returns the end of the timeout, or the parent's deadline if that is earlier.
func (t *Timed) Deadline() (time.Time, bool) {
	if d, ok := t.parent.Deadline(); ok && d.Before(t.deadline) {
		return d, true
	}
	return t.deadline, true
}

// Done makes the real context. The cause tells the handler why it has ended, and Classify whose fault that is.
func (t *Timed) Done() <-chan struct{} {
	if c := t.own.Load(); c != nil {
		return c.Done()
	}
	ctx, cancel := context.WithDeadlineCause(t.parent, t.deadline, queuetype.ErrTimeout)
	return t.adopt(ctx, func(error) { cancel() }).Done()
}

// Err needs no clock, because the alarm makes the real context at the deadline.
func (t *Timed) Err() error { return t.err(t.parent) }

// timeoutKey has the end of the attempt's timeout, which a handler's own contexts do not change.
type timeoutKey struct{}

// Value returns the parent's values, and that of timeoutKey.
func (t *Timed) Value(key any) any {
	if key == (timeoutKey{}) {
		return t.deadline
	}
	return t.value(t.parent, key)
}
