package tasktable

import (
	"cmp"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

const textKeyDeleted = "its fair key was deleted"

// controlKey answers OpControlKey.
func (t *Table) controlKey(a *table.Step, m *command.ControlKey) command.Result {
	switch why := m.Problem(); {
	case why != "":
		return table.Invalid(why)
	case !m.Stores() && t.queues[m.Queue] == nil:
		return command.Result{N: command.NoSuchQueue}
	case t.crowded(m.Queue):
		return table.Full(command.BoundQueues, "queues", t.limit.Queues)
	}

	q := t.queue(m.Queue)
	if m.Action == command.KeyActionDelete {
		answer := t.deleteKey(a, q, m)
		return command.Result{Body: a.Encode(&answer, 16)}
	}

	c := t.openAccount(q, m.Key)
	if m.Action == command.KeyActionPause {
		t.pauseKey(a, q, c, m.For)
		return command.Result{}
	}

	s := t.changeThrottle(q, c)
	switch {
	case m.Action == command.KeyActionResume:
		s.paused = 0
	case m.Override.Set == 0:
		s.own = nil
	default:
		s.own = new(m.Override)
	}
	t.review(a, q, c)
	return command.Result{}
}

// controlKeyGrowth estimates the memory that a command would add. A known key counts as nothing, so that it can be
// paused in a full cluster.
func (t *Table) controlKeyGrowth(m *command.ControlKey) (more uint64) {
	q := t.queues[m.Queue]
	if !m.Stores() || q.findAccount(m.Key) != nil {
		return 0
	}
	if q == nil {
		more = queueMemory
	}
	return more + accountMemory + throttleMemory + uint64(len(m.Key))
}

// deleteKey does one part of a deletion. The schedules go first, so that no tick adds a task behind it.
func (t *Table) deleteKey(a *table.Step, q *queue, m *command.ControlKey) command.KeyDeletion {
	most := sweepSlices * t.limit.BatchSize()
	answer := command.KeyDeletion{UpTo: m.UpTo, Left: t.removeKeySchedules(a, q, m.Key, most)}
	if !answer.Left {
		answer.UpTo = cmp.Or(m.UpTo, command.TaskID(a.NewID()))
		t.deleteKeyTasks(a, q.findAccount(m.Key), most, &answer)
	}

	c := t.openAccount(q, m.Key)
	s := t.changeThrottle(q, c)
	if answer.Left { // the rest must not start, least of all those that the deleted ones have released
		s.erasing = table.Later(a.Now(), sweepPatience)
	} else {
		s.own, s.paused, s.erasing, s.onTime = nil, 0, 0, 0
	}
	t.review(a, q, c)
	return answer
}

// deleteKeyTasks forgets or stops up to most tasks of a key, and completes answer. c may be nil.
func (t *Table) deleteKeyTasks(a *table.Step, c *account, most int, answer *command.KeyDeletion) {
	if c == nil {
		return
	}

	var part []*task // first, because the end of one changes others
	for x := c.all.First; x != nil && x.id <= answer.UpTo; x = inAccount(x).Next {
		switch {
		case x.place == command.StateStopping:
			answer.Stopping++
		case len(part) == most:
			answer.Left = true
		default:
			part = append(part, x)
		}
		if answer.Left {
			break
		}
	}

	for _, x := range part {
		if x.place == command.StateRunning {
			t.cancel(a, nil, &command.CancelTask{ID: x.id, Reason: textKeyDeleted})
		}
		if x.place == command.StateStopping {
			answer.Stopping++
			continue
		}

		if x.place < command.StateDone {
			t.conclude(a, x, command.StateCancelled, textKeyDeleted, nil)
		}
		if u := x.more.unique; u != nil { // its window outlasts the task
			t.free(u)
		}
		t.forget(x)
	}
}
