package tasktable

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// A group is the only way in which a task can wait for a later one, so only a new or redriven member
// can close a cycle: by its predecessors or its order key, it would wait for a task that waits for the
// group. From version 4 on, such a member is refused or stays dead.
//
// The search goes forward from the final task, which few tasks wait for as a rule. If there are too
// many, it also goes backward from the member. A cycle that neither finds within its limit is accepted.

// maxCycleSearch is how many tasks one search visits.
const maxCycleSearch = 512

// waiters is the tasks that cannot start before a group has ended, with its final task.
type waiters struct {
	tasks    map[command.TaskID]bool
	lanes    map[*lane]bool // that have one of them
	complete bool
	cleared  map[command.TaskID]bool // by backward searches
}

// cycleFinder has the waiters of groups, by final task, while the tasks do not change.
type cycleFinder map[*task]*waiters

// waitersOf returns nil for a group that does not wait for its members.
func (f cycleFinder) waitersOf(t *Table, group command.TaskID) *waiters {
	final := t.peekID(group)
	if !final.collecting() {
		return nil
	}
	if f[final] == nil {
		f[final] = t.findWaiters(final)
	}
	return f[final]
}

// collecting reports whether x is a final task that waits for its group. x may be nil.
func (x *task) collecting() bool { return x.gathering() && x.place < command.StateStopping }

func (t *Table) findWaiters(final *task) *waiters {
	w := &waiters{tasks: map[command.TaskID]bool{final.id: true}, lanes: map[*lane]bool{}, cleared: map[command.TaskID]bool{}}
	for found := []*task{final}; len(found) > 0; found = found[1:] {
		for y := range t.dependents(found[0]) {
			if w.tasks[y.id] {
				continue
			}
			if len(w.tasks) == maxCycleSearch {
				return w
			}
			w.tasks[y.id], found = true, append(found, y)
			if y.lane != nil {
				w.lanes[y.lane] = true
			}
		}
	}
	w.complete = true
	return w
}

// dependents yields the tasks that wait directly for an unfinished one.
func (t *Table) dependents(x *task) iter.Seq[*task] {
	return func(yield func(*task) bool) {
		if final := t.peekID(x.memberOf()); final.collecting() && !yield(final) {
			return
		}
		if x.lane != nil {
			next := x.next()
			if x.lane.head == x {
				next = x.lane.blocked.First
			}
			if next != 0 && !yield(t.peek(next)) {
				return
			}
		}
		if x.more == nil || x.more.ties == nil {
			return
		}
		for _, y := range x.more.ties.next {
			if y.awaits(x.id) && !yield(y) {
				return
			}
		}
	}
}

// holdsUp reports whether a task with these predecessors, at the end of a lane, would wait for the
// group. l may be nil.
func (t *Table) holdsUp(w *waiters, l *lane, after []command.TaskID) bool {
	if w.lanes[l] || slices.ContainsFunc(after, func(id command.TaskID) bool { return w.tasks[id] }) {
		return true
	}
	if w.complete {
		return false
	}

	open := slices.Clone(after)
	if l != nil {
		open = append(open, cmp.Or(t.tasks.ID(l.blocked.Last), l.head.id))
	}

	for visited := 0; len(open) > 0 && visited < maxCycleSearch; open = open[1:] {
		x := t.peekID(open[0])
		if w.tasks[open[0]] {
			// Tasks are marked before their predecessors are visited, so the marks are wrong once a search succeeds.
			clear(w.cleared)
			return true
		}
		if x == nil || x.place >= command.StateRunning || w.cleared[x.id] {
			continue
		}

		w.cleared[x.id], visited = true, visited+1
		if x.place == command.StateBlocked {
			open = append(open, cmp.Or(t.tasks.ID(x.prev()), x.lane.head.id))
		}
		if x.held() {
			open = append(open, x.more.ties.after...)
		}
	}

	return false
}

// checkCycles refuses a submit with a member that would wait for its own group. duplicate reports
// whether a task of the submit will be dropped. q may be nil.
func (t *Table) checkCycles(q *queue, tasks []command.TaskSpec, duplicate func(i int) bool) command.Result {
	finder := cycleFinder{}
	inherited := map[string][]command.TaskID{} // by order key: the predecessors of earlier tasks of the submit
	for i := range tasks {
		s := &tasks[i]
		if duplicate(i) {
			continue
		}

		after := s.After
		if s.OrderKey != "" {
			after = append(inherited[s.OrderKey], after...)
			after = after[max(len(after)-maxCycleSearch, 0):]
			inherited[s.OrderKey] = after
		}

		var l *lane
		if q != nil {
			l = q.lanes[s.OrderKey]
		}
		if l == nil && len(after) == 0 {
			continue
		}

		if w := finder.waitersOf(t, s.Group); w != nil && t.holdsUp(w, l, after) {
			why := fmt.Sprintf(
				"by its OrderKey or After, the task would wait for one that waits for its group d%x, so neither could run; "+
					"submit it outside the group, or without that option",
				uint64(s.Group))
			return command.Result{Code: command.Conflict, N: uint64(s.Group), Body: []byte(why)}
		}
	}

	return command.Result{}
}

// closesCycle reports whether a dead task would wait for its own group if it were redriven.
func (t *Table) closesCycle(finder cycleFinder, x *task) bool {
	if !t.fourth() || x.memberOf() == 0 {
		return false
	}
	var l *lane
	if x.lane != nil {
		l = x.queue.lanes[x.lane.key]
	}
	if l == nil && !x.held() {
		return false
	}
	w := finder.waitersOf(t, x.memberOf())
	return w != nil && t.holdsUp(w, l, x.more.ties.after)
}
