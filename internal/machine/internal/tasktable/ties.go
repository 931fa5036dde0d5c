package tasktable

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/fairkeys"
	"github.com/clatter-go/clatter/internal/machine/internal/scheduler"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// ties is what connects a task with others, and with workers, and what it asks of these.
type ties struct {
	line  *scheduler.Line    // of those who ask for the same labels; nil if it asks for none
	after []command.TaskID   // tasks that it waits for, or did when it died
	next  []*task            // those that wait for it, in the order of their submits
	own   *command.Allowance // nil if it has none

	account    *fairkeys.Account // of its fair key; nil if it has none
	untilStart bool              // its unique key is free once it is assigned

	members  *group         // nil unless it is the final task of a group
	memberOf command.TaskID // the final task of its group; 0 is none

	gate *string // the key that it waits for, or nil; a string would move ties into the next size class

	releasedBy uint64 // the open sweep that selected it when it stopped waiting; 0 is none
}

func (x *task) tie() *ties {
	more := x.extra()
	if more.ties == nil {
		more.ties = &ties{}
	}
	return more.ties
}

// own returns what the task has of its own.
func (x *task) own() command.Allowance {
	if x.more == nil || x.more.ties == nil || x.more.ties.own == nil {
		return command.Allowance{}
	}
	return *x.more.ties.own
}

// allow keeps it. Tasks that have nothing of their own take no room for it.
func (x *task) allow(own command.Allowance) {
	if own != (command.Allowance{}) {
		x.tie().own = new(own)
	}
}

// group keeps a task's FairKey and UntilStart. Tasks that have neither take no room for them.
func (t *Table) group(x *task, fairKey string, untilStart bool) {
	if fairKey != "" {
		x.tie().account = t.openAccount(x.queue, fairKey)
	}
	if untilStart {
		x.tie().untilStart = true
	}
}

// follow makes a task wait for others, and returns the first of them that has failed already. A
// forgotten one counts as cancelled: at cluster version 3, CheckSubmit can overlook it.
func (t *Table) follow(x *task, after []command.TaskID) (broken failure) {
	for _, id := range after {
		y := t.task(id)
		if y == nil && id > x.id { // or a later task with that ID would become its predecessor in a snapshot
			id = 0
		}
		switch {
		case y != nil && succeeded(y.place) || slices.Contains(x.tie().after, id):
			continue
		case y == nil:
			broken = cmp.Or(broken, failure{id, command.StateCancelled})
		case y.place >= command.StateStopping:
			broken = cmp.Or(broken, failure{id, y.place})
			t.watch(x, id)
		default:
			y.tie().lead(x)
		}
		x.more.ties.after = append(x.more.ties.after, id)
	}
	return broken
}

// lead files a task that waits, in the order of the submits: a snapshot brings them back
// in that order. It may be there already, if it has died of something else and was redriven.
func (s *ties) lead(x *task) {
	x.pinned = true
	if i, found := s.find(x); !found {
		s.next = slices.Insert(s.next, i, x)
	}
}

func (s *ties) find(x *task) (int, bool) {
	return slices.BinarySearchFunc(s.next, x.id, func(y *task, id command.TaskID) int { return cmp.Compare(y.id, id) })
}

func succeeded(s command.TaskState) bool {
	return s == command.StateDone || s == command.StateDiscarded
}

// watch has x told when a predecessor succeeds, even if either is dead in between. From version 3 on,
// the list of a dead task thus has only predecessors that have not succeeded, including forgotten ones.
func (t *Table) watch(x *task, id command.TaskID) {
	if y := t.task(id); t.third() && y != nil && (y.place < command.StateStopping || y.place == command.StateDead) {
		y.tie().lead(x)
	}
}

// unwatch keeps the predecessors of a forgotten task from holding on to its memory.
func (t *Table) unwatch(x *task) {
	if !x.held() || !t.third() {
		return
	}
	for _, id := range x.more.ties.after {
		y := t.resident(t.tasks.Find(id)) // a packed one has no successors
		if y == nil || y.more == nil || y.more.ties == nil {
			continue
		}
		s := y.more.ties
		if i, found := s.find(x); found && i == 0 { // the usual case, which needs no copy
			s.next[0], s.next = nil, s.next[1:]
		} else if found {
			s.next = slices.Delete(s.next, i, i+1)
		}
	}
}

// tellSuccessors queues the outcome of a task for followAll.
func (t *Table) tellSuccessors(x *task, how command.TaskState) {
	next := x.more.ties.next
	t.over = append(t.over, outcome{x.id, how, next})
	x.more.ties.next = nil
	if how == command.StateDead && t.third() { // it may still be redriven
		x.more.ties.next = slices.Clone(next)
	}
}

// wait makes a redriven task wait again for those that are not finished: if they were
// redriven with it, its turn is after theirs once more.
func (t *Table) wait(x *task) {
	if !x.held() {
		return
	}
	after := x.more.ties.after
	x.more.ties.after = nil
	t.follow(x, slices.DeleteFunc(after, func(id command.TaskID) bool {
		return t.tasks.Find(id) == 0 || t.stateOfTask(id) >= command.StateStopping
	}))
}

// held reports whether the task waits for predecessors, its group or a gate, or did when it died.
func (x *task) held() bool {
	return x.more != nil && x.more.ties != nil && (len(x.more.ties.after) > 0 || x.gathering() || x.gate() != "")
}

// outcome is how a task has ended that others wait for. It may outlive the task.
type outcome struct {
	id   command.TaskID
	how  command.TaskState
	next []*task // see ties; those that were not told yet
}

// awaits reports whether the task waits for another. It does not if it has ended meanwhile, or was
// redriven since and waits for others alone.
func (x *task) awaits(id command.TaskID) bool {
	return (x.place == command.StateWaiting || x.place == command.StateBlocked) && slices.Contains(x.more.ties.after, id)
}

// concerns reports whether a successor has yet to be told of an outcome.
func (t *Table) concerns(o *outcome, y *task) bool {
	return y.awaits(o.id) || t.third() && y.place == command.StateDead && succeeded(o.how) && slices.Contains(y.more.ties.after, o.id)
}

// followAll lets those go that waited for finished tasks, or ends them too. It stops only at a task
// that still waits, because a snapshot does not have the others.
func (t *Table) followAll(a *table.Step) {
	for len(t.over) > 0 { // it grows: what waited for a dead task is dead, too
		o := &t.over[0]
		if len(o.next) == 0 {
			t.over[0], t.over = outcome{}, t.over[1:]
			continue
		}
		y := o.next[0]
		waits := t.concerns(o, y)
		if waits && !a.Spend(table.WorkFollow) {
			return
		}
		if o.next = o.next[1:]; waits {
			t.followed(a, y, o.id, o.how)
		}
	}
}

// followed tells a task how one that it waits for has ended.
func (t *Table) followed(a *table.Step, y *task, ended command.TaskID, how command.TaskState) {
	if !succeeded(how) {
		if s := t.sweepOf(a, y); s != nil {
			t.cancelEarly(a, s, y)
		} else {
			t.orphan(a, y, ended, how)
		}
		return
	}
	y.tie().after = slices.DeleteFunc(y.tie().after, func(id command.TaskID) bool { return id == ended })
	if t.recount(y); !y.held() && y.place == command.StateWaiting {
		t.enter(a, y, command.StateScheduled)
	}
}

// orphan ends a task that waited for one that has not succeeded.
func (t *Table) orphan(a *table.Step, x *task, broken command.TaskID, how command.TaskState) {
	// With the d that package workqueue puts before an id, so that people can look for it.
	t.declareDead(a, x, "failed predecessor", fmt.Sprintf("it was to run after task d%x, which is %s", uint64(broken), how.Name()))
}

func (o *outcome) Fields(k *codec.Coder) { k.Uint64((*uint64)(&o.id)); k.Uint8((*uint8)(&o.how)) }

// OutcomeFields codes the outcomes that some task waits for. It precedes the tasks, and rejoin
// finds who waits.
func (t *Table) OutcomeFields(k *codec.Coder) {
	var awaited []outcome
	for _, o := range t.over {
		if slices.ContainsFunc(o.next, func(y *task) bool { return t.concerns(&o, y) }) {
			awaited = append(awaited, o)
		}
	}
	if codec.List(k, &awaited); k.Reading {
		t.over = awaited
	}
}
