package tasktable

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/scheduler"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

func (t *Table) updateTask(a *table.Step, c *command.UpdateTask) command.Result {
	x := t.task(c.ID)
	switch {
	case len(c.Payload) > command.MaxPayload:
		return table.Invalid(fmt.Sprintf("a payload has at most %d bytes, not %d", command.MaxPayload, len(c.Payload)))
	case x == nil || x.queue.settings.Queue != c.Queue:
		return command.Result{Code: command.NotFound}
	case x.place >= command.StateRunning:
		return command.Result{Code: command.Conflict, Body: a.Encode(new(x.result()), 64)}
	}
	r := revision{priority: x.priority, replace: len(c.Payload) > 0, payload: c.Payload, carry: x.carry()}
	r.at, r.deadline = t.corrections.times(x)
	if c.Reschedule {
		r.at = after(a, c.Delay)
		if r.deadline != 0 && r.at >= r.deadline {
			return table.Invalid("the new time is not before the task's deadline; submit a new task instead")
		}
	}
	if refusal := t.lacksBytes(x.queue, 0, t.updateGrowth(c)); refusal.Code != command.OK {
		return refusal
	}
	t.revise(a, x, &r)
	return command.Result{}
}

// updateGrowth returns the bytes that an update adds.
func (t *Table) updateGrowth(c *command.UpdateTask) uint64 {
	if x := t.peekID(c.ID); x != nil {
		return x.growth(c.Payload, x.carry())
	}
	return 0
}

// growth returns the bytes that a task gains if its payload and carry are replaced.
func (x *task) growth(payload []byte, carry string) uint64 {
	size := uint64(len(payload) + len(carry))
	return size - min(size, x.burden())
}

// replaced peeks at the task that a debounced submit changes. It returns nil if that makes a new one. q may be nil.
func (t *Table) replaced(q *queue, s *command.TaskSpec) *task {
	if !s.Replace || q == nil {
		return nil
	}
	u, _ := q.uniques.Get(s.Unique)
	if x := t.peekID(u.ID); x != nil && x.place < command.StateRunning {
		return x
	}
	return nil
}

// debounce returns the task that has the payload of s afterwards. A worker may have read the payload
// of the key's task already, and then the key passes to a new one.
func (t *Table) debounce(a *table.Step, q *queue, s *command.TaskSpec) *task {
	x := t.replaced(q, s)
	if x != nil {
		x = t.unpacked(x.Ref())
	}
	if x != nil && x.attempt > 0 { // a new burst begins
		x.changing()
		x.submitted = a.Wall
	}

	if left := s.MaxDelay; left != 0 {
		if x != nil {
			left -= min(left, uint64(max(table.SubWall(a.Wall, x.submitted), 0)))
		}
		s.Delay = min(s.Delay, left)
	}

	if x == nil {
		if q.uniques.Has(s.Unique) {
			t.free(q, s.Unique)
		}
		t.supersede(q, s.Unique)
		return t.add(a, q, s)
	}

	t.supersede(q, s.Unique)
	r := revision{at: after(a, s.Delay), priority: s.Priority, replace: true, payload: s.Payload, carry: s.Carry}
	if s.Deadline != 0 {
		r.deadline = max(after(a, s.Deadline), 1)
	}
	x.extra().deadlineState = deadlineApplies // the new deadline applies
	if x.own() != s.Own {
		x.tie().own = nil
		x.allow(s.Own)
	}

	t.revise(a, x, &r)
	if lateOnArrival(a, s) {
		t.reject(a, x, failure{})
	}
	return x
}

// superseded reports whether the key of a task passed to a later one while it ran. In no other way does
// an unfinished task lose a key that lasts until its end.
func (t *Table) superseded(x *task) bool {
	m, s := x.more.memo, x.more.ties
	return t.third() && m != nil && m.unique != nil && m.unique.Until == 0 &&
		(s == nil || !s.untilStart) && (m.superseded || x.queue.uniques.Has(m.unique.Name))
}

// revision is the new state of a task that has no worker.
type revision struct {
	at, deadline uint64 // real time
	priority     uint8

	replace bool // the task starts afresh with what follows
	payload []byte
	carry   string
}

// revise changes a task. One that stays ready keeps its place, so that frequent changes cannot starve it.
func (t *Table) revise(a *table.Step, x *task, r *revision) {
	more, delayed := x.extra(), command.StateScheduled
	if x.place == command.StateRetrying && !r.replace {
		delayed = command.StateRetrying
	}
	stays := x.place == command.StateBlocked ||
		(x.place == command.StateReady && r.at <= a.Now() && r.priority == x.priority && x.rank > scheduler.Lost && len(x.constraints().Excluded) == 0)
	if !stays {
		t.move(x, command.StateNone, nil)
	}
	if x.place != command.StateReady { // there, at is when it became ready
		more.at = r.at
	}
	x.priority, more.deadline, more.corrected = r.priority, r.deadline, t.corrections.Count()
	if r.replace {
		t.replacePayload(x, r)
	}
	if !stays {
		t.enter(a, x, delayed)
	}
	t.setAlarm(x)
	t.recount(x)
}

// replacePayload also drops the attempts and the checkpoint, which belong to the old payload.
func (t *Table) replacePayload(x *task, r *revision) {
	more := x.more
	t.unload(x)
	x.payload, more.carried, more.checkpoint = table.Clone(r.payload), nil, nil
	x.keepCarry(r.carry)
	t.acquit(x)
	x.attempt, x.lost, x.crashes = 0, 0, 0
	more.err, more.log, more.started = "", nil, 0
	more.flags.set(flagErrorOmitted, false)
	t.load(x)
	if x.place != command.StateReady {
		x.rank = scheduler.Fresh
		x.queue.readmit(x)
	}
}
