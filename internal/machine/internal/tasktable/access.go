package tasktable

import (
	"iter"
	"unsafe"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
)

// A task that waits may be packed; see package taskstore. A command that changes a task unpacks it with task or
// unpacked, and the pointer is valid until the end of Settle. All else peeks, which gives a copy of a packed task and
// changes nothing, because queries run beside each other. The tasks that packable refuses are never copies.

// taskOf returns the task that begins with n, which may be nil.
func taskOf(n *taskstore.Node) *task { return (*task)(unsafe.Pointer(n)) }

// task returns the task of an ID for a change, or nil.
func (t *Table) task(id command.TaskID) *task { return t.unpacked(t.tasks.Find(id)) }

// unpacked returns a task for a change, or nil if r is 0.
func (t *Table) unpacked(r taskstore.Ref) *task {
	if x := t.resident(r); x != nil || r == 0 {
		return x
	}

	x := t.decode(r, &t.scratch.unpacking).clone()
	t.tasks.Unpack(&x.Node)
	return x
}

// resident returns nil if a task is packed or r is 0.
func (t *Table) resident(r taskstore.Ref) *task { return taskOf(t.tasks.Resident(r)) }

// peekID returns the task of an ID for reading, or nil.
func (t *Table) peekID(id command.TaskID) *task { return t.peek(t.tasks.Find(id)) }

// peek returns a task for reading, or nil if r is 0.
func (t *Table) peek(r taskstore.Ref) *task { return t.peekInto(r, new(*taskCopy)) }

// peekInto is peek that reuses the room of an earlier copy.
func (t *Table) peekInto(r taskstore.Ref, room **taskCopy) *task {
	if x := t.resident(r); x != nil || r == 0 {
		return x
	}

	if *room == nil {
		*room = new(taskCopy)
	}
	return t.decode(r, *room)
}

// walk peeks at the tasks from r on, until step returns 0. A copy is valid until the next one.
func (t *Table) walk(r taskstore.Ref, step func(*task) taskstore.Ref) iter.Seq[*task] {
	return func(yield func(*task) bool) { t.walkInto(nil, r, step, yield) }
}

// skim is a faster walk for a search among the tasks in some states, as in TaskFilter.States. A copy has no log, and
// in any other state only its ID, queue and place.
func (t *Table) skim(r taskstore.Ref, step func(*task) taskstore.Ref, states uint64, yield func(*task) bool) {
	if states&command.ExpiredTasks != 0 {
		states |= 1 << command.StateDead
	}
	if states&(1<<command.StateWaiting) != 0 { // see shownState
		states |= 1<<command.StateReady | 1<<command.StateBlocked
	}
	t.walkInto(&taskCopy{skims: true, states: states}, r, step, yield)
}

func (t *Table) walkInto(room *taskCopy, r taskstore.Ref, step func(*task) taskstore.Ref, yield func(*task) bool) {
	for x := t.peekInto(r, &room); x != nil && yield(x); x = t.peekInto(step(x), &room) {
	}
}

// tasksIn walks the list of a place.
func (t *Table) tasksIn(l *taskList) iter.Seq[*task] { return t.walk(l.First, (*task).next) }

// submits walks the tasks of the queue in the order of their submits.
func (q *queue) submits() iter.Seq[*task] { return q.table.walk(q.all.First, (*task).newer) }

// claimed walks the claims of the worker, which are never packed.
func (w *worker) claimed() iter.Seq[*task] { return w.queue.table.tasksIn(&w.claims) }

func (x *task) store() *taskstore.Store { return x.queue.table.tasks }

// prev and next return the neighbors of a task in its place, and older and newer those in its queue.
func (x *task) prev() taskstore.Ref  { return x.store().Prev(x.Ref(), taskstore.InPlace) }
func (x *task) next() taskstore.Ref  { return x.store().Next(x.Ref(), taskstore.InPlace) }
func (x *task) older() taskstore.Ref { return x.store().Prev(x.Ref(), taskstore.InQueue) }
func (x *task) newer() taskstore.Ref { return x.store().Next(x.Ref(), taskstore.InQueue) }
