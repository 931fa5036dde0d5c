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
	c := x.constraints()
	e.Delay = max(e.Delay, second/10)
	if c.Excluded.Covers(by) {
		return &e
	}

	var overflow bool
	c.Excluded, overflow = c.Excluded.With(by)
	if lines, _ := q.scheduler.Excluding(); lines >= maxExcludingLines && !q.scheduler.HasLine(c) {
		return &e
	}

	x.constrain(c)
	if !overflow {
		e.Delay = 0
	}
	return &e
}

// readmit lets every reader have a task again. The task must not be ready.
func (q *queue) readmit(x *task) {
	if c := x.constraints(); len(c.Excluded) > 0 {
		c.Excluded = nil
		x.constrain(c)
	}
}
