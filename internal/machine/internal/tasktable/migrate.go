package tasktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// MigrateToThird converts the table for cluster version 3.
func (t *Table) MigrateToThird() {
	// A replica that started from a snapshot lacks the outcomes that nobody awaits.
	t.over = slices.DeleteFunc(t.over, func(o outcome) bool {
		return !slices.ContainsFunc(o.next, func(y *task) bool { return y.awaits(o.id) })
	})

	untold := map[command.TaskID]bool{} // successes whose tasks may be forgotten already
	for _, o := range t.over {
		untold[o.id] = succeeded(o.how)
	}

	for _, q := range t.queues { // in any order: no queue depends on another
		q.resumed = true // older versions do not record it
		q.scheduler.MigrateToThird()
		q.savedDeclared.BeforeWrite(q)
		for i := range q.declared {
			q.declared[i].Rank = uint64(i + 1)
		}
		for x := t.unpacked(q.letters.First); x != nil; {
			next := t.unpacked(x.next())
			t.migrateLetter(x, untold)
			x = next
		}
	}

	for _, o := range t.over {
		for _, y := range o.next {
			if y.awaits(o.id) {
				t.watch(y, o.id)
			}
		}
	}
}

// migrateLetter brings the predecessors of a dead task up to date, and marks it if it has expired.
func (t *Table) migrateLetter(x *task, untold map[command.TaskID]bool) {
	if x.held() {
		x.tie().after = slices.DeleteFunc(x.tie().after, func(id command.TaskID) bool {
			y := t.peekID(id)
			return untold[id] || (y != nil && succeeded(y.place))
		})
		for _, id := range x.more.ties.after {
			t.watch(x, id)
		}
		t.recount(x)
	}
	if x.more.deadline != 0 && x.more.err == deadlineText {
		t.exhume(x)
		x.more.deadlineState = deadlineMissed
		t.move(x, command.StateDead, nil)
		t.keep(x)
	}
}
