package tasktable

import (
	"cmp"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/fairkeys"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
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

	switch c := t.openAccount(q, m.Key); m.Action {
	case command.KeyActionPause:
		pauseKey(a, c, m.For)
	case command.KeyActionResume:
		c.Resume(a.Now())
	default:
		c.Override(m.Override, a.Now())
	}
	return command.Result{}
}

func pauseKey(a *table.Step, c *fairkeys.Account, d uint64) {
	until := after(a, d)
	if d >= command.Indefinitely {
		until = fairkeys.Never
	}
	c.Pause(until, a.Now())
}

// controlKeyGrowth estimates the memory that a command would add. A known key counts as nothing, so that it can be
// paused in a full cluster.
func (t *Table) controlKeyGrowth(m *command.ControlKey) (more uint64) {
	q := t.queues[m.Queue]
	if !m.Stores() || q.keys().Find(m.Key) != nil {
		return 0
	}
	if q == nil {
		more = queueMemory
	}
	return more + fairkeys.AccountMemory + fairkeys.ThrottleMemory + uint64(len(m.Key))
}

// deleteKey does one part of a deletion. The schedules go first, so that no tick adds a task behind it.
//
// From version.WholeKeyDeletion on, no task of the key starts until the deletion is complete, and UpTo is fixed only
// once no handler of the key runs. That includes all that the handlers have submitted, and still lets the deletion
// end beside a producer.
func (t *Table) deleteKey(a *table.Step, q *queue, m *command.ControlKey) command.KeyDeletion {
	whole, upTo := a.ClusterVersion >= version.WholeKeyDeletion, m.UpTo
	if c := q.keys().Find(m.Key); whole && (c.Busy() || !c.HeldForDeletion(a.Now())) {
		upTo = 0
	}

	most := sweepSlices * t.limit.BatchSize()
	answer := command.KeyDeletion{UpTo: upTo, Left: t.removeKeySchedules(a, q, m.Key, most)}
	if !answer.Left {
		answer.UpTo = cmp.Or(upTo, command.TaskID(a.NewID()))
		t.deleteKeyTasks(a, q.keys().Find(m.Key), most, &answer)
	}

	c := t.openAccount(q, m.Key)
	handlersLeft := whole && c.Busy()
	if handlersLeft {
		answer.UpTo = 0
	}
	if answer.Left || handlersLeft { // the rest must not start, least of all those that were released
		c.HoldForDeletion(table.Later(a.Now(), sweepPatience), a.Now())
	} else {
		c.Reset(a.Now())
	}
	return answer
}

// deleteKeyTasks forgets or stops up to most tasks of a key, and completes answer. c may be nil.
func (t *Table) deleteKeyTasks(a *table.Step, c *fairkeys.Account, most int, answer *command.KeyDeletion) {
	var part []*task // first, because the end of one changes others
	for id := range c.Tasks() {
		if id > answer.UpTo || answer.Left {
			break
		}
		switch {
		case t.stateOfTask(id) == command.StateStopping:
			answer.Stopping++
		case len(part) == most:
			answer.Left = true
		default:
			part = append(part, t.task(id))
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
			t.free(x.queue, u.Name)
		}
		t.forget(x)
	}
}
