package tasktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// A task is dead on arrival if its deadline has passed or a predecessor has failed. Its end can end a
// group, which CheckSubmit has found open for a later task of the same command. From cluster version 4
// on, such a task therefore ends only after the whole command is enqueued. It frees its unique key at
// once, or a later task would be dropped as its duplicate, and CheckSubmit foresees that with freedKeys.

// failure is a predecessor that will not succeed. The zero value is none.
type failure struct {
	id  command.TaskID
	how command.TaskState
}

// deadOnArrival is a task that is dead on arrival: because of cause, or else because it is late.
type deadOnArrival struct {
	task  *task
	cause failure
}

// fourth reports whether the rules of cluster version 4 apply.
func (t *Table) fourth() bool { return t.shared.ClusterVersion >= version.Fourth }

// reject ends a task that is dead on arrival, or leaves that to endRejected.
func (t *Table) reject(a *table.Step, x *task, cause failure) {
	t.rejected = append(t.rejected, deadOnArrival{x, cause})
	if !t.fourth() {
		t.endRejected(a)
	} else if u := x.extra().unique; u != nil {
		t.free(x.queue, u.Name)
	}
}

// endRejected follows the last Enqueue of a command.
func (t *Table) endRejected(a *table.Step) {
	for _, r := range t.rejected {
		if r.cause == (failure{}) {
			t.expire(a, r.task)
		} else {
			t.orphan(a, r.task, r.cause.id, r.cause.how)
		}
	}
	t.rejected = nil
}

// freedKeys returns the indexes of the tasks whose unique key an earlier task of the submit will have
// freed. They are no duplicates, whoever has the key now. q may be nil.
func (t *Table) freedKeys(a *table.Step, q *queue, tasks []command.TaskSpec) map[int]bool {
	if !t.fourth() || !slices.ContainsFunc(tasks, func(s command.TaskSpec) bool { return s.Unique != "" && t.diesOnArrival(a, &s) }) {
		return nil
	}
	freed, held := map[int]bool{}, map[string]bool{}
	for i := range tasks {
		s := &tasks[i]
		if s.Unique == "" {
			continue
		}
		taken, changed := held[s.Unique]
		if !changed {
			taken = q != nil && q.uniques.Has(s.Unique)
		}
		freed[i] = changed && !taken
		if s.Replace || !taken {
			held[s.Unique] = !t.diesOnArrival(a, s)
		}
	}
	return freed
}

// diesOnArrival reports whether Enqueue will reject a task, unless it is a duplicate.
func (t *Table) diesOnArrival(a *table.Step, s *command.TaskSpec) bool {
	return lateOnArrival(a, s) || slices.ContainsFunc(s.After, t.failed)
}

// failed reports whether a task is dead, cancelled or forgotten.
func (t *Table) failed(id command.TaskID) bool {
	y := t.peekID(id)
	return y == nil || (y.place >= command.StateStopping && !succeeded(y.place))
}
