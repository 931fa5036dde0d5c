package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/scheduler"
)

// From version 2 on, a worker that cannot decode a payload hands the task back with its reader. The
// task moves to a line that excludes that reader, so it is ready at once for all other workers and
// costs nothing while there are none.

const maxExcludingLines = 256 // of one queue: each start looks at all

// exclusionFor returns the exclusion for a refusal that a session has reported.
func (t *Table) exclusionFor(e *command.End, from *owner) scheduler.Exclusion {
	switch {
	case !t.fifth():
		return scheduler.Exclusion{Reader: e.Reader}
	case e.Node != "": // the thief's session is unknown, so it has to decline the task again under its own claim
		return scheduler.Exclusion{Reader: e.Reader, UpTo: 1}
	}
	return scheduler.Exclusion{Reader: e.Reader, UpTo: from.id}
}

// decline returns the end that puts a declined task back. It keeps its delay only if the same reader
// might get the task again.
func (q *queue) decline(x *task, e command.End, by scheduler.Exclusion) *command.End {
	l := x.line()
	e.Delay = max(e.Delay, second/10)
	if l.excluded.Covers(by) {
		return &e
	}
	excluded, overflow := l.excluded.With(by)
	to := &line{needs: l.needs, soft: l.soft, excluded: excluded}
	if _, found := q.find(to); !found && q.excludingLines() >= maxExcludingLines {
		return &e
	}
	q.unchoose(x)
	q.join(x, to)
	if !overflow {
		e.Delay = 0
	}
	return &e
}

// readmit lets every reader have a task again. The task must not be ready.
func (q *queue) readmit(x *task) {
	if l := x.line(); len(l.excluded) > 0 {
		q.unchoose(x)
		q.choose(x, l.needs, l.soft)
	}
}

func (q *queue) excludingLines() (n int) {
	for _, l := range q.choosy {
		if len(l.excluded) > 0 {
			n++
		}
	}
	return n
}

// undecodable counts the ready tasks that some reader has declined.
func (q *queue) undecodable() (n uint64) {
	for _, l := range q.choosy {
		if len(l.excluded) > 0 {
			n += l.standing
		}
	}
	return n
}

func (l *line) excludes(w *worker) bool {
	return l.excluded.Covers(scheduler.Exclusion{Reader: w.reader, UpTo: w.owner.id})
}

// admits reports whether a worker may be given the tasks of the line.
func (l *line) admits(w *worker) bool { return !l.excludes(w) && (l.soft || w.has(l.needs)) }
