package tasktable

import (
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// From version 2 on a task records, for people, when it started and ended, its recent errors and
// the progress that its handler reports. No rule depends on those.

const (
	maxFailures    = 5   // that a task keeps
	maxFailureText = 512 // bytes of each
	maxNote        = 256 // bytes of TaskProgress.Note
)

// taskLog is kept only for tasks that have failed or reported progress.
type taskLog struct {
	failures []command.TaskFailure // the oldest first
	progress command.TaskProgress
	losses   *losses // kept here because every loss is also a failure
}

func (l *taskLog) Fields(k *codec.Coder) {
	codec.List(k, &l.failures)
	l.progress.Fields(k)
	if k.Has(version.Fifth) && codec.Optional(k, &l.losses) {
		l.losses.Fields(k)
	}
}

// size returns about the bytes of a log, which may be nil.
func (l *taskLog) size() uint64 {
	if l == nil {
		return 0
	}
	n := len(l.progress.Note) + l.losses.size()
	for _, f := range l.failures {
		n += 48 + len(f.Node) + len(f.Err)
	}
	return uint64(n)
}

func (x *task) logged() *taskLog {
	more := x.extra()
	if more.log == nil {
		more.log = &taskLog{}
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
		t.free(more.unique)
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
	if len(l.failures) == 0 {
		t.reports.failedTasks++
	}
	if len(l.failures) >= maxFailures || (len(l.failures) > 0 && t.memory.Short(0)) {
		l.failures = slices.Delete(l.failures, 0, 1)
	}
	l.failures = append(l.failures, command.TaskFailure{Attempt: uint64(x.attempt), At: a.Wall, Node: node, Err: prefixOf(err, maxFailureText)})
}

func (x *task) noteProgress(p command.TaskProgress) {
	if p.Reported {
		p.Note = prefixOf(p.Note, maxNote)
		x.logged().progress = p
	}
}

// prefixOf cuts a text to n bytes at the end of a rune, and does not keep the rest alive.
func prefixOf(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return strings.Clone(strings.ToValidUTF8(s[:n], ""))
}
