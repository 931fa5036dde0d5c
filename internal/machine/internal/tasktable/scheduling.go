package tasktable

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/machine/internal/fairkeys"
	"github.com/clatter-go/clatter/internal/machine/internal/scheduler"
)

// Each queue has a [scheduler.Scheduler]. This file describes tasks, keys and sessions to it.

// maxLines is how many different constraints the tasks of a queue may have, because each start examines all.
const maxLines = 1000

// forScheduler is small enough to be inlined, so that its result stays on the stack.
func (x *task) forScheduler() *scheduler.Task {
	t := new(scheduler.Task)
	x.describe(t)
	return t
}

func (x *task) describe(t *scheduler.Task) {
	t.Node, t.Line, t.Priority, t.Rank = &x.Node, x.line(), x.priority, x.rank
	if c := x.account(); c != nil {
		t.Key, t.KeyClosed = c.Key, x.queue.closes(c)
	}
}

// line returns nil for a task that any worker may run.
func (x *task) line() *scheduler.Line {
	if x.more == nil || x.more.ties == nil {
		return nil
	}
	return x.more.ties.line
}

func (x *task) constraints() scheduler.Constraints { return x.line().Constraints() }

// constrain replaces the constraints of a task that is not ready.
func (x *task) constrain(c scheduler.Constraints) {
	x.unconstrain()
	if l := x.queue.scheduler.Join(c); l != nil {
		x.tie().line = l
	}
}

func (x *task) unconstrain() {
	if l := x.line(); l != nil {
		x.more.ties.line = nil
		x.queue.scheduler.Leave(l)
	}
}

// closes reports whether a fair key may start no task.
func (q *queue) closes(c *fairkeys.Account) bool {
	return c.Asleep() || c.AtConcurrency(q.settings.MaxPerKey)
}

// recap applies a changed MaxPerKey, which concerns only the keys that have running tasks.
func (t *Table) recap(q *queue) {
	if q.keyed == nil {
		return
	}

	for id := range t.owners { // in any order: heaps are ordered by their contents
		w := t.worker(id, q.settings.Queue)
		if w == nil {
			continue
		}
		for x := range w.claimed() {
			if c := x.account(); c != nil {
				q.keyed.Changed(c)
			}
		}
	}
}

// minRank returns the lowest rank that the session takes beside its suspect. A crash beside another task that was lost
// before would not show which of the two caused it.
func (o *owner) minRank() scheduler.Rank {
	switch {
	case o.suspects == 0:
		return scheduler.Suspect
	case o.suspect.losses() == nil:
		return scheduler.Lost
	}
	return scheduler.Returned
}

// addSuspect records that the session has claimed a suspect.
func (o *owner) addSuspect(x *task) {
	o.suspects, o.suspect = o.suspects+1, x
	o.scheduling.MinRank = o.minRank()
}

// suspectChanged follows a change that lets the session take more ranks.
func (t *Table) suspectChanged(o *owner) {
	o.scheduling.MinRank = o.minRank()
	for _, w := range o.workers {
		t.touch(w.queue)
	}
}

// TurnFields codes whose turn it is. The tenants themselves come with their tasks.
func (t *Table) TurnFields(k *codec.Coder) {
	for _, q := range t.sortedQueues(k) {
		q.scheduler.TurnFields(k)
	}
}
