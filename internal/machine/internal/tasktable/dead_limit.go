package tasktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// The names of Bounds.Dead and Bounds.AllDead.
const (
	deadTasksLimit = "queue_dead_tasks"
	deadBytesLimit = "dead_bytes"
)

// warnOfDeadLimits reports the limits that are more than 80% used after a death in the queue.
func (t *Table) warnOfDeadLimits(a *table.Step, q *queue) {
	if q.deadLetters() > t.limit.Dead-t.limit.Dead/5 {
		reportDeadLimit(a, q, deadTasksLimit, 0)
	}
	if t.pools[letterPool].weight+t.pools[expiredPool].weight > t.limit.AllDead-t.limit.AllDead/5 {
		reportDeadLimit(a, q, deadBytesLimit, 0)
	}
}

// evict forgets a finished task because of a limit, and reports that if the task is dead.
func (t *Table) evict(a *table.Step, x *task, limit string) {
	if x.place == command.StateDead {
		reportDeadLimit(a, x.queue, limit, 1)
	}
	t.forget(x)
}

// reportDeadLimit adds to one of the last two reports if it can, because there are two limits.
func reportDeadLimit(a *table.Step, q *queue, limit string, dropped uint64) {
	last := a.Out.DeadLimits[max(len(a.Out.DeadLimits)-2, 0):]
	if i := slices.IndexFunc(last, func(l command.DeadLimit) bool { return l.Queue == q.settings.Queue && l.Limit == limit }); i >= 0 {
		last[i].Dropped += dropped
		return
	}
	a.Out.DeadLimits = append(a.Out.DeadLimits, command.DeadLimit{Queue: q.settings.Queue, Limit: limit, Dropped: dropped})
}
