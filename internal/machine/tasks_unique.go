package machine

import "github.com/clatter-go/clatter/internal/command"

// windows is the unique keys of one queue that are taken until a time. Each queue has a heap of its
// own, so that deleting a queue drops all of them in one step.
type windows struct {
	keys  heap[*unique]
	place int // in tasks.windows, unless it is empty
}

func (w *windows) before(o *windows) bool { return w.keys[0].before(o.keys[0]) }

func (w *windows) placed(i int) { w.place = i }

func (t *tasks) openWindow(u *unique) {
	w := &u.queue.windows
	if w.keys.push(u); len(w.keys) == 1 {
		t.windows.push(w)
	} else {
		t.windows.fix(w.place)
	}
}

func (t *tasks) closeWindow(u *unique) {
	w := &u.queue.windows
	if w.keys.remove(int(u.place)); len(w.keys) == 0 {
		t.windows.remove(w.place)
	} else {
		t.windows.fix(w.place)
	}
}

// firstWindow returns the unique key whose window ends first, or nil.
func (t *tasks) firstWindow() *unique {
	if len(t.windows) == 0 {
		return nil
	}
	return t.windows[0].keys[0]
}

// dropUniques frees the unique keys of a queue that has no tasks and is being deleted.
func (t *tasks) dropUniques(q *queue) {
	if len(q.windows.keys) > 0 {
		t.windows.remove(q.windows.place)
	}
	t.uniques -= uint64(len(q.uniques))
	q.index(-q.indexBytes)
}

// freeLapsed frees those unique keys of a submit whose windows have ended and are in the backlog.
// Otherwise a new task would be dropped as a duplicate.
func (t *tasks) freeLapsed(a *applyStep, queue string, tasks []command.TaskSpec) {
	if u := t.firstWindow(); u == nil || u.until > a.now() || t.queues[queue] == nil {
		return
	}
	for i := range tasks {
		t.freeIfLapsed(a, t.queues[queue], tasks[i].Unique)
	}
}

func (t *tasks) freeIfLapsed(a *applyStep, q *queue, key string) {
	if u := q.uniques[key]; u != nil && u.until != 0 && t.corrections.until(u) <= a.now() && t.second() {
		t.free(u)
	}
}
