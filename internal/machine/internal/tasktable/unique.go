package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// windows is the unique keys of one queue that are taken until a time. Each queue has a heap of its
// own, so that deleting a queue drops all of them in one step.
type windows struct {
	keys  table.Heap[*unique]
	place int // in Table.windows, unless it is empty
}

func (w *windows) Less(o *windows) bool { return w.keys[0].Less(o.keys[0]) }

func (w *windows) SetIndex(i int) { w.place = i }

func (t *Table) openWindow(u *unique) {
	w := &u.queue.windows
	w.keys.Push(u)
	if len(w.keys) == 1 {
		t.windows.Push(w)
	} else {
		t.windows.Fix(w.place)
	}
}

func (t *Table) closeWindow(u *unique) {
	w := &u.queue.windows
	w.keys.Remove(int(u.place))
	if len(w.keys) == 0 {
		t.windows.Remove(w.place)
	} else {
		t.windows.Fix(w.place)
	}
}

// firstWindow returns the unique key whose window ends first, or nil.
func (t *Table) firstWindow() *unique {
	if len(t.windows) == 0 {
		return nil
	}
	return t.windows[0].keys[0]
}

// dropUniques frees the unique keys of a queue that has no tasks and is being deleted.
func (t *Table) dropUniques(q *queue) {
	if len(q.windows.keys) > 0 {
		t.windows.Remove(q.windows.place)
	}
	t.uniques -= uint64(len(q.uniques))
	q.index(-q.indexBytes)
}

// FreeExpiredKeys frees those unique keys of a submit whose windows have ended and are in the backlog.
// Otherwise a new task would be dropped as a duplicate.
func (t *Table) FreeExpiredKeys(a *table.Step, queue string, tasks []command.TaskSpec) {
	if u := t.firstWindow(); u == nil || u.until > a.Now() || t.queues[queue] == nil {
		return
	}
	for i := range tasks {
		t.freeIfLapsed(a, t.queues[queue], tasks[i].Unique)
	}
}

func (t *Table) freeIfLapsed(a *table.Step, q *queue, key string) {
	if u := q.uniques[key]; u != nil && u.until != 0 && t.corrections.until(u) <= a.Now() && t.second() {
		t.free(u)
	}
}
