package tasktable

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// A group is a few counters on its final task, and each member has that task's ID. So a group of any
// size takes constant room, and is limited, stored and forgotten as a task is. The final task is
// admitted when the group is opened, so no limit can refuse it when the last member ends.

const (
	groupMemory = 64

	// abandonAfter is how long a group may be open without an unfinished member. Its final task is then
	// dead, because the program that should have closed it is probably gone. A deadline replaces this limit.
	abandonAfter = 7 * 24 * 3600 * second
)

// group is what a final task knows of its members.
type group struct {
	command.GroupState
	abandonAt uint64 // real time; see abandonAfter
}

func (g *group) Fields(k *codec.Coder) { g.GroupState.Fields(k); k.RealTime(&g.abandonAt) }

// counter returns the count of the members in a state.
func (g *group) counter(state command.TaskState) *uint64 {
	switch {
	case state < command.StateDone:
		return &g.Pending
	case state == command.StateDone || state == command.StateDiscarded:
		return &g.Succeeded
	case state == command.StateCancelled:
		return &g.Cancelled
	}
	return &g.Dead
}

func (g *group) markActive(a *table.Step) {
	g.Active, g.abandonAt = a.Wall, table.Later(a.Now(), abandonAfter)
}

// members returns the group whose final task x is, or nil. x may be nil.
func (x *task) members() *group {
	if x == nil || x.more == nil || x.more.ties == nil {
		return nil
	}
	return x.more.ties.members
}

// memberOf returns the group that x has joined, or 0. The group may be forgotten.
func (x *task) memberOf() command.TaskID {
	if x.more == nil || x.more.ties == nil {
		return 0
	}
	return x.more.ties.memberOf
}

// gathering reports whether x waits for its group, or did when it died.
func (x *task) gathering() bool { g := x.members(); return g != nil && !g.Ended }

// abandonAt returns when the group of a waiting task counts as abandoned; 0 is never.
func (x *task) abandonAt() uint64 {
	if g := x.members(); g != nil && !g.Closed && g.Pending == 0 {
		return g.abandonAt
	}
	return 0
}

// finalTask returns the final task of a group, or nil.
func (t *Table) finalTask(queue string, id command.TaskID) *task {
	if x := t.peekID(id); x.members() != nil && x.queue.settings.Queue == queue {
		return x
	}
	return nil
}

// checkGroup refuses a member for a group that is unknown or has ended.
func (t *Table) checkGroup(s *command.Grouping) command.Result {
	switch final := t.finalTask(s.GroupQueue, s.Group); {
	case final == nil:
		return command.Result{Code: command.NotFound, N: uint64(s.Group)}
	case !final.gathering() || final.place >= command.StateStopping:
		return command.Result{Code: command.Conflict, N: uint64(s.Group)}
	}
	return command.Result{}
}

// setGrouping makes a new task the final task of a group, a member of one, or both.
func (t *Table) setGrouping(a *table.Step, x *task, s *command.Grouping) {
	if s.Opens {
		x.tie().members = &group{}
		x.members().markActive(a)
	}
	if s.Group != 0 {
		x.tie().memberOf = s.Group
		t.countMember(a, x, command.StateNone, command.StateReady)
	}
}

// regroup precedes the redrive of a finished task. A group that has not ended waits for it again.
func (t *Table) regroup(a *table.Step, x *task) {
	t.countMember(a, x, x.place, command.StateReady)
	if x.gathering() {
		x.tie().members.markActive(a)
	}
}

// countMember tells the group of a task, if it has one, that it has joined, ended or been redriven.
func (t *Table) countMember(a *table.Step, x *task, from, to command.TaskState) {
	if x.memberOf() == 0 {
		return
	}
	final := t.task(x.memberOf())
	g := final.members()
	if g == nil {
		return
	}
	final.changing()
	if from != command.StateNone {
		*g.counter(from)--
	}
	*g.counter(to)++
	g.markActive(a)
	t.reviewGroup(a, final)
}

// reviewGroup ends a group that is closed and has no unfinished member.
func (t *Table) reviewGroup(a *table.Step, final *task) {
	g := final.members()
	g.Ended = g.Ended || (g.Closed && g.Pending == 0)
	if final.place == command.StateWaiting && !final.held() {
		t.enter(a, final, command.StateScheduled)
	}
	t.setAlarm(final)
}

func (t *Table) closeGroup(a *table.Step, c *command.CloseGroup) command.Result {
	final := t.finalTask(c.Queue, c.ID)
	switch {
	case final == nil:
		return command.Result{Code: command.NotFound}
	case !final.members().Closed && final.place >= command.StateStopping:
		return command.Result{Code: command.Conflict, Body: a.Encode(new(final.result()), 64)}
	}
	final.tie().members.Closed = true
	t.reviewGroup(a, final)
	return command.Result{}
}

// describeGroups adds the groups of a task to its details.
func (t *Table) describeGroups(x *task, d *command.TaskDetails) {
	d.Group = x.memberOf()
	if d.Group != 0 {
		d.GroupQueue = t.QueueOf(d.Group)
	}
	if g := x.members(); g != nil {
		d.Opens, d.Members = true, g.GroupState
	}
	if x.gathering() && x.place == command.StateWaiting {
		d.Wait = command.TaskWait{Reason: command.WaitGroup}
	}
}

// checkGroups verifies that each group counts its unfinished members, and has ended when it should.
func (t *Table) checkGroups() error {
	pending := map[command.TaskID]uint64{}
	var finals []*task
	for x := range t.all() {
		if id := x.memberOf(); id != 0 && x.place < command.StateDone {
			pending[id]++
		}
		if x.members() != nil {
			finals = append(finals, x)
		}
	}
	for _, x := range finals {
		if g := x.members(); g.Pending != pending[x.id] || (!g.Ended && g.Closed && g.Pending == 0) {
			return fmt.Errorf("tasks: group %x has %d unfinished members and the state %+v", uint64(x.id), pending[x.id], g.GroupState)
		}
	}
	return nil
}
