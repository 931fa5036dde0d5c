package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// From version 2 on a task records, for people, when it started and ended, its recent errors and
// the progress that its handler reports. No rule depends on those.

func (x *task) logged() *attemptLog {
	more := x.extra()
	if more.log == nil {
		more.log = &attemptLog{}
	}
	return more.log
}

// started records that a task was assigned, and frees a unique key that lasts until then.
func (t *Table) started(a *table.Step, x *task) {
	if a.ClusterVersion < version.Second {
		return
	}
	more := x.extra()
	more.started = a.Wall
	if more.unique != nil && more.ties != nil && more.ties.untilStart {
		t.free(x.queue, more.unique.Name)
	}
}

func (x *task) noteEnd(a *table.Step) {
	if a.ClusterVersion >= version.Second {
		x.more.ended = a.Wall
	}
}

// countFailedAttempt counts, from version 7 on, an attempt that has ended with an error or a lost worker.
func (t *Table) countFailedAttempt(q *queue) {
	if t.seventh() {
		q.failedAttempts++
	}
}

// noteFailure records the error of the current attempt.
func (t *Table) noteFailure(a *table.Step, x *task, node, err string) {
	if a.ClusterVersion < version.Second {
		return
	}
	l := x.logged()
	if len(l.Failures) == 0 {
		t.reports.failedTasks++
	}
	f := command.TaskFailure{Attempt: uint64(x.attempt), At: a.Wall, Node: node, Err: err}
	l.AddFailure(f, len(l.Failures) > 0 && (t.memory.Short(0) || t.errorsCrowd(x)))
}

func (x *task) noteProgress(p command.TaskProgress) {
	if p.Reported {
		x.logged().SetProgress(p)
	}
}
