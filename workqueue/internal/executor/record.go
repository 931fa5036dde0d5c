package executor

import (
	"context"
	"errors"
	"fmt"
	"path"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/deathlog"
	"github.com/clatter-go/clatter/internal/telemetry/recorder"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// Record counts the outcome of an attempt that ran under ctx, and logs a failure. Workers count their
// successes themselves, once for each stint.
func (x *Executor) Record(ctx context.Context, j *Job, v *Outcome) {
	if !x.givenUp(j) {
		x.record(ctx, j, v)
	}
}

func (x *Executor) record(ctx context.Context, j *Job, v *Outcome) {
	outcome := recorder.Snoozed
	switch {
	case v.End == Done:
		outcome = recorder.Done
	case v.Undecodable(): // Decline has recorded it
		return
	case v.End == Dead && errors.Is(context.Cause(ctx), queuetype.ErrDraining), v.End == Dead && !interrupted(ctx):
		outcome = recorder.Dead
		if x.deaths.Add(deathlog.Death{Queue: x.Name, Task: string(j.ID), Attempt: int(j.Attempt), Cause: "handler", Err: v.Err}) {
			x.deaths.Flush(x.env.Log) // before anybody has the result
			x.env.Go(func() { x.deaths.Run(x.env.Ctx, x.env.Log) })
		}
	case interrupted(ctx):
		outcome = recorder.Interrupted
	case v.End == Discard:
		outcome = recorder.Discarded
	case v.End == Retry || v.cause == recorder.Failed:
		outcome = recorder.Failed
		x.warn("failed", j, "an attempt failed, and the task will be retried", v.Err, "retry_in", v.Delay)
	case v.cause == recorder.Overloaded:
		outcome = recorder.Overloaded
		x.warn("overloaded", j, "a handler was refused at a limit; the task will be retried, and the attempt does not count", v.Err, "retry_in", v.Delay)
	}

	if outcome == recorder.Overloaded || outcome == recorder.Failed || outcome == recorder.Snoozed {
		x.noteRestart(ctx, j, v)
	}
	x.Metrics.Ended(outcome, 1)
}

// warn logs what went wrong with a task, at most once in 10 s for each kind: a service that cannot
// read its payloads has thousands of such tasks a second.
func (x *Executor) warn(kind string, j *Job, what, why string, attrs ...any) {
	if others, ok := x.warned.Count(kind, 10*time.Second); ok {
		x.env.Log.Warn(what, append([]any{"queue", x.Name, "task", j.ID, "attempt", j.Attempt, "err", why, "others since the last line", others}, attrs...)...)
	}
}

// LogDropped logs why an attempt that has succeeded has no result.
func (x *Executor) LogDropped(j *Job, reason error) {
	x.warn("dropped", j, "a task is done, but its result was dropped", reason.Error())
}

// LogDeath logs a dead task in the background, so a caller may hold a lock. cause is a fixed text.
func (x *Executor) LogDeath(id queuetype.TaskID, attempt int, cause, err string) {
	if x.deaths.Add(deathlog.Death{Queue: x.Name, Task: string(id), Attempt: attempt, Cause: cause, Err: err}) {
		x.env.Go(x.logDeaths)
	}
}

// ReportDeadLimit logs that a volatile queue is near its limit on dead tasks, or has dropped some, and
// counts those. A caller may hold a lock.
func (x *Executor) ReportDeadLimit(dropped uint64) {
	x.Metrics.DropDead(dropped)
	if x.deaths.AddLimit(x.Name, "dead tasks of a volatile queue",
		"fix what makes the tasks fail; if their errors are not needed, shorten DeadRetention", dropped) {
		x.env.Go(x.logDeaths)
	}
}

func (x *Executor) logDeaths() {
	x.deaths.Flush(x.env.Log)
	x.deaths.Run(x.env.Ctx, x.env.Log)
}

// interrupted reports whether an attempt was stopped from outside: by a drain, a cancellation or the
// loss of its claim.
func interrupted(ctx context.Context) bool {
	return ctx.Err() != nil && !errors.Is(context.Cause(ctx), queuetype.ErrTimeout)
}

// Panicked logs the panic that its caller has recovered, and returns it as an error with its file and line.
// Only the log gets the stack, because errors are stored with the task.
func (x *Executor) Panicked(j *Job, p any) error {
	err := fmt.Errorf("handler panicked: %v%s", p, panicSite())
	x.warn("panicked", j, "a handler panicked", err.Error(), "panic", p, "stack", string(debug.Stack()))
	return err
}

// panicSite returns " (at file.go:12)" for the panic that is being recovered, or "".
func panicSite() string {
	var callers [32]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers[:])])
	for panicking, more := false, true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		inRuntime := strings.HasPrefix(f.Function, "runtime.") || strings.HasPrefix(f.Function, "internal/runtime/")
		if panicking && !inRuntime {
			return fmt.Sprintf(" (at %s:%d)", path.Base(f.File), f.Line)
		}
		panicking = panicking || f.Function == "runtime.gopanic"
	}
	return ""
}
