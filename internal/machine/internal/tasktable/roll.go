package tasktable

import (
	"iter"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// roll has the tasks by their ids. Those are consecutive but for what else is minted between
// them, so they lie in pages: in one map of all, each look misses the processor's caches, and that
// was a third of what a task costs when it is applied.
type roll struct {
	pages map[command.TaskID]*rollPage // by the ids of their tasks / rollSize
	n     int
}

// rollSize is small enough for a page that one old task keeps to cost little more than the task.
const rollSize = 64

type rollPage struct {
	n     int
	tasks [rollSize]*task
}

func newRoll() roll { return roll{pages: map[command.TaskID]*rollPage{}} }

// at returns the task of an id, or nil. It changes nothing, because queries are answered at the
// same time.
func (r *roll) at(id command.TaskID) *task {
	if p := r.pages[id/rollSize]; p != nil {
		return p.tasks[id%rollSize]
	}
	return nil
}

// add enters a task whose id is not there.
func (r *roll) add(x *task) {
	p := r.pages[x.id/rollSize]
	if p == nil {
		p = &rollPage{}
		r.pages[x.id/rollSize] = p
	}
	p.tasks[x.id%rollSize] = x
	p.n++
	r.n++
}

// remove strikes a task that is there.
func (r *roll) remove(x *task) {
	p := r.pages[x.id/rollSize]
	p.tasks[x.id%rollSize] = nil
	r.n--
	if p.n--; p.n == 0 {
		delete(r.pages, x.id/rollSize)
	}
}

// all yields the tasks in the order of their ids, which is that of their submits.
func (r *roll) all() iter.Seq[*task] {
	return func(yield func(*task) bool) {
		for _, number := range table.SortedKeys(r.pages) {
			for _, x := range r.pages[number].tasks {
				if x != nil && !yield(x) {
					return
				}
			}
		}
	}
}
