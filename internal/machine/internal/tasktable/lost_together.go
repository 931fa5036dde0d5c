package tasktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
)

// No rule cures a worker that runs more tasks than its memory holds, so queries count the tasks that were
// lost together for an operator. The count is derived from what each cluster version stores anyway.

const (
	reportedLosses = 3             // a task with as many is never packed
	reportedFor    = 3600 * second // after the last loss, because a task may run for days
	reportSample   = 256           // tasks of one list, or backlogs of one heap, that a query examines
)

// recentLosses counts the lost workers of the last hour that no other failure has followed. Unlike
// task.crashes, it includes outages, and no rule resets it. It is 0 at version 1, which stores no failures.
func (x *task) recentLosses(now moment) (n int) {
	if !x.hasLog() {
		return 0
	}
	for _, f := range slices.Backward(x.more.log.Failures) {
		if f.Err != textLost || table.SubWall(now.wall, f.At) > reportedFor {
			break
		}
		n++
	}
	return n
}

func (x *task) hasLog() bool { return x.more != nil && x.more.log != nil }

// lostTogether reports whether a ready or running task counts for QueueStats.LostTogether.
func (x *task) lostTogether(now moment) bool {
	if x.lost < reportedLosses {
		return false
	}
	switch l, recent := x.losses(), x.recentLosses(now); {
	case recent == 0 && x.hasLog():
		return false
	case recent >= reportedLosses && len(x.more.checkpoint) > 0: // each new checkpoint resets task.crashes
		return true
	case l != nil && !l.Uncharged:
		return l.Shared && x.crashes >= reportedLosses
	}
	// The first loss was shared, and so was not charged. Below version 5, the task would otherwise be dead.
	return x.crashes >= reportedLosses-1
}

// countVictims counts the tasks that have recently died of shared losses, if there are several. Each such
// death excuses the other tasks, so with a backlog the dead ones are often the only sign that the crashes go on.
func (q *queue) countVictims(now moment) (n uint64) {
	t := q.table
	for r, i := q.letters.Last, 0; r != 0 && i < reportSample; r, i = t.tasks.Prev(r, taskstore.InPlace), i+1 {
		if x := t.resident(r); x != nil && x.lost > reportedLosses && x.recentLosses(now) > 0 { // a task that ran alone dies sooner
			n++
		}
	}
	if n == 1 { // it has probably crashed its workers by itself
		return 0
	}
	return n
}

// lostTogetherFrom examines the first tasks of a list.
func (t *Table) lostTogetherFrom(head taskstore.Ref, now moment) (n uint64) {
	for r, i := head, 0; r != 0 && i < reportSample; r, i = t.tasks.Next(r, taskstore.InPlace), i+1 {
		if x := t.resident(r); x != nil && x.lostTogether(now) {
			n++
		}
	}
	return n
}
