package table

import (
	"iter"

	"github.com/clatter-go/clatter/internal/command"
)

// Roll has the tasks by their ids. Those are consecutive but for what else is minted between
// them, so they lie in pages: in one map of all, each look misses the processor's caches, and that
// was a third of what a task costs when it is applied.
type Roll[T any] struct {
	pages map[command.TaskID]*rollPage[T] // by the ids of their tasks / rollSize
	n     int
}

// rollSize is small enough for a page that one old task keeps to cost little more than the task.
const rollSize = 64

type rollPage[T any] struct {
	n     int
	tasks [rollSize]*T
}

// NewRoll returns an empty roll.
func NewRoll[T any]() Roll[T] { return Roll[T]{pages: map[command.TaskID]*rollPage[T]{}} }

// Len returns the number of tasks.
func (r *Roll[T]) Len() int { return r.n }

// Memory estimates the heap of the pages.
func (r *Roll[T]) Memory() uint64 { return uint64(len(r.pages)) * 8 * (rollSize + 8) }

// At returns the task of an id, or nil. It changes nothing, because queries are answered at the
// same time.
func (r *Roll[T]) At(id command.TaskID) *T {
	if p := r.pages[id/rollSize]; p != nil {
		return p.tasks[id%rollSize]
	}
	return nil
}

// Add enters a task whose id is not there.
func (r *Roll[T]) Add(id command.TaskID, x *T) {
	p := r.pages[id/rollSize]
	if p == nil {
		p = &rollPage[T]{}
		r.pages[id/rollSize] = p
	}
	p.tasks[id%rollSize] = x
	p.n++
	r.n++
}

// Remove strikes a task that is there.
func (r *Roll[T]) Remove(id command.TaskID) {
	p := r.pages[id/rollSize]
	p.tasks[id%rollSize] = nil
	r.n--
	if p.n--; p.n == 0 {
		delete(r.pages, id/rollSize)
	}
}

// All yields the tasks in the order of their ids, which is that of their submits.
func (r *Roll[T]) All() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for _, number := range SortedKeys(r.pages) {
			for _, x := range r.pages[number].tasks {
				if x != nil && !yield(x) {
					return
				}
			}
		}
	}
}
