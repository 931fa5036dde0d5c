package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// A task that misses its deadline is dead. From version 3 on it is also marked as expired, which keeps
// it apart from real failures, and a task whose attempt was interrupted may start late.

const deadlineText = "deadline"

// deadlineState is stored in snapshots from version 3 on.
type deadlineState uint8

const (
	deadlineApplies   deadlineState = iota
	deadlineSuspended               // see noteInterruption
	deadlineMissed                  // the task is dead because of it
)

// startedAfter is the age from which a claim counts as started if its worker has not said so.
// Workers hand unstarted tasks back sooner.
const startedAfter = second

// late reports whether the task's deadline forbids another start.
func (t *Table) late(a *table.Step, x *task) bool {
	_, deadline := t.corrections.times(x)
	return deadline != 0 && deadline <= a.Now() && x.more.deadlineState != deadlineSuspended
}

// activeDeadline returns the stored deadline, or 0 while it is suspended.
func (m *extras) activeDeadline() uint64 {
	if m.deadlineState == deadlineSuspended {
		return 0
	}
	return m.deadline
}

// expire ends a task that has missed its deadline.
func (t *Table) expire(a *table.Step, x *task) {
	if t.third() {
		x.extra().deadlineState = deadlineMissed
	}
	t.declareDead(a, x, "deadline", deadlineText)
}

func (x *task) expired() bool { return x.more != nil && x.more.deadlineState == deadlineMissed }

// noteInterruption suspends the deadline after an interrupted attempt, until a handler fails or
// snoozes. A worker that hands the task back unstarted changes nothing.
func (x *task) noteInterruption(e *command.End) {
	if x.more == nil || x.more.deadline == 0 {
		return
	}
	switch snoozed := e.How == command.EndRelease && e.Delay != 0 && e.Reader == 0 && !e.Unstarted; {
	case e.How == command.EndRetry, snoozed && !e.Interrupted:
		x.more.deadlineState = deadlineApplies
	case e.Interrupted:
		x.more.deadlineState = deadlineSuspended
	}
}

// wasRunning reports whether the claim of a closed session counts as an interrupted attempt.
func (t *Table) wasRunning(a *table.Step, x *task) bool {
	return t.third() && x.more != nil && !x.unconfirmed() && table.SubWall(a.Wall, x.more.started) >= startedAfter
}
