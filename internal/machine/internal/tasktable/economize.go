package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// The end of an attempt is never refused, so a full cluster stores less of what comes with it.

const (
	shortError      = 64  // bytes of an error text that are stored when memory is short
	failureMemory   = 200 // about what a task's first short error takes, with its copy in the task's log
	shortCheckpoint = 256 // bytes up to which a checkpoint counts as a cursor, such as that of a fan-out
)

// textErrorOmitted stands for the error of a task that has flagErrorOmitted.
const textErrorOmitted = "the error was not stored, because the cluster was full (memory_bytes); see the worker's log"

// reports sums what the attempts of unfinished tasks have reported.
type reports struct {
	cursorBytes uint64 // of short checkpoints
	failedTasks uint64 // whose log has a failure
}

func (x *task) reports() (r reports) {
	if x.more != nil && len(x.more.checkpoint) <= shortCheckpoint {
		r.cursorBytes = uint64(len(x.more.checkpoint))
	}
	if x.hasFailures() {
		r.failedTasks = 1
	}
	return r
}

func (r *reports) add(o reports) {
	r.cursorBytes += o.cursorBytes
	r.failedTasks += o.failedTasks
}

func (r *reports) subtract(o reports) {
	r.cursorBytes -= o.cursorBytes
	r.failedTasks -= o.failedTasks
}

func (x *task) hasFailures() bool { return x.hasLog() && len(x.more.log.Failures) > 0 }

// reportAllowance is what cursors may take whatever else is stored, from version 7 on. Short errors have as much.
func (t *Table) reportAllowance() uint64 { return t.limit.Memory / 512 }

// economize removes from the end of an attempt what there is no memory for.
func (t *Table) economize(a *table.Step, x *task, e *command.End) {
	grows := max(len(e.Checkpoint)-len(x.extra().checkpoint), 0)
	kept := grows + len(e.Err) + len(e.Progress.Note)
	if e.How == command.EndDead {
		kept += len(e.Result)
	}
	if kept == 0 || e.How == command.EndDone || e.How == command.EndDiscard {
		return
	}

	short := t.memory.Short(kept)
	if !short && !t.errorsCrowd(x) {
		return
	}

	e.Err, e.Result, e.Progress.Note = table.Prefix(e.Err, shortError), nil, ""

	allowed := t.seventh() && len(e.Checkpoint) <= shortCheckpoint && t.reports.cursorBytes <= t.reportAllowance()
	if short && grows > 0 && !allowed {
		e.Checkpoint = x.more.checkpoint
		refuseCheckpoint(a, x, command.BoundMemory)
	}
}

// refuseCheckpoint reports that a limit has left a task with its previous checkpoint.
func refuseCheckpoint(a *table.Step, x *task, limit command.BoundID) {
	refusal := command.RefusedCheckpoint{Queue: x.queue.settings.Queue, ID: x.id, Limit: limit}
	a.Out.RefusedCheckpoints = append(a.Out.RefusedCheckpoints, refusal)
}

// omitsError reports whether there is no memory even for the short error of a failed attempt. Such errors
// add more than half to a small task, so a backlog that fails would otherwise grow beyond the limit.
func (t *Table) omitsError(x *task, e *command.End) bool {
	if !t.seventh() || (x.hasFailures() && len(e.Err) <= len(x.more.err)) { // it replaces one of at least its size
		return false
	}

	failed, dead := t.reports.failedTasks, e.How == command.EndDead
	if dead {
		failed = t.pools[letterPool].tasks
	}
	return failed*failureMemory > t.reportAllowance() && (!t.memory.TakesError(dead) || t.errorsCrowd(x))
}

// recordFailure logs the error of a failed attempt with its task, or removes it from e and marks the task.
func (t *Table) recordFailure(a *table.Step, x *task, e *command.End) {
	omitted := t.omitsError(x, e)
	x.more.flags.set(flagErrorOmitted, omitted)
	if omitted {
		e.Err, x.more.err = "", ""
		return
	}
	t.noteFailure(a, x, x.more.node, e.Err)
}

// omitsExclusion reports whether there is no memory to record that a worker cannot decode a task.
func (t *Table) omitsExclusion() bool {
	return t.seventh() && t.asides > t.reportAllowance() && !t.memory.TakesError(false)
}

// declineByDelay is queue.decline that stores nothing more. It only delays the task, which any worker may get next.
func (x *task) declineByDelay(e command.End) *command.End {
	e.Delay = max(e.Delay, 30*second) // a large backlog would otherwise keep the cluster busy with declining
	if len(e.Err) > len(x.more.err) {
		e.Err, x.more.err = "", ""
		x.more.flags.set(flagErrorOmitted, true)
	}
	return &e
}

// lastError returns the error that people are shown.
func (x *task) lastError() string {
	if x.more.err == "" && x.more.flags.has(flagErrorOmitted) {
		return textErrorOmitted
	}
	return x.more.err
}
