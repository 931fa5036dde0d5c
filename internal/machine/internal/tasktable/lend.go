package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/scheduler"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// How tasks get to another node is described at sessions.lend in package machine.

// lendable reports whether the task may run on another node than that of its claim. One that was
// lost may not: its next loss has to point at it, and at the process that it has killed.
func (x *task) lendable() bool { return x.rank > scheduler.Lost && x.line() == nil }

// transfer hands a task back and gives it to the session that has asked for it, if that could be given
// one anyway. Otherwise it waits for its turn like any other, so that no bound has an exception.
func (t *Table) transfer(a *table.Step, x *task, from *owner, e *command.End) {
	x.attempt--
	t.again(a, x, scheduler.Returned, e)
	q := x.queue
	w := t.worker(e.To, q.settings.Queue)
	if w == nil || w.owner == from || !w.Waiting() || t.sessions.Open(e.To).Silent(a.Clock) {
		return
	}
	if x.place == command.StateReady && x.lendable() && !q.capped() && !x.forScheduler().KeyClosed && q.nextStart() <= a.Clock {
		t.claim(a, x, w)
	}
}
