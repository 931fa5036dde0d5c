package tasktable

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/uniquekeys"
)

// take files a unique key for a task. Only one with a window needs an alarm: the others go with the
// end of their task.
func (x *task) take(u uniquekeys.Key) {
	x.extra().unique = new(x.queue.uniques.Take(u))
	x.queue.index(uniquekeys.Memory(u.Name))
}

// free gives a unique key back.
func (t *Table) free(q *queue, key string) {
	u := q.uniques.Free(key)
	q.index(-uniquekeys.Memory(key))
	if x := t.task(u.ID); x != nil && x.more != nil {
		x.changing()
		x.more.unique = nil
		t.rememberKey(x, &u)
	}
}

// readUniques reads the unique keys of a queue.
func (q *queue) readUniques(k *codec.Coder) {
	for n := k.Count(0); n > 0 && k.Err == nil; n-- {
		var u uniquekeys.Key
		if u.Fields(k); u.Name == "" || q.uniques.Has(u.Name) {
			k.Fail("unique key twice")
			return
		}
		q.uniques.Take(u)
		q.index(uniquekeys.Memory(u.Name))
	}
}

// tieUniques gives the tasks that were read their unique keys.
func (t *Table) tieUniques(k *codec.Coder, q *queue) {
	var outliving []string
	for u := range q.uniques.All() {
		if x := t.task(u.ID); x != nil && x.queue == q && x.extra().unique == nil {
			x.more.unique = new(u.Detached())
		} else if x != nil {
			k.Fail("unique key of another task")
		}
		if t.hasFinished(u.ID) {
			outliving = append(outliving, u.Name)
		}
	}

	for _, name := range outliving {
		q.uniques.MarkOutliving(name)
	}
}

// FreeExpiredKeys frees those unique keys of a submit whose windows have ended and are in the backlog.
// Otherwise a new task would be dropped as a duplicate.
func (t *Table) FreeExpiredKeys(a *table.Step, queue string, tasks []command.TaskSpec) {
	if keys, until := t.uniques.NextEnd(); keys == nil || until > a.Now() || t.queues[queue] == nil {
		return
	}
	for i := range tasks {
		t.freeIfLapsed(a, t.queues[queue], tasks[i].Unique)
	}
}

func (t *Table) freeIfLapsed(a *table.Step, q *queue, key string) {
	if u, _ := q.uniques.Get(key); u.Until != 0 && t.corrections.until(&u) <= a.Now() && t.second() {
		t.free(q, key)
	}
}
