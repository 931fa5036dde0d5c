package tasktable

import (
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
	"github.com/clatter-go/clatter/internal/version"
)

// Only one finished task of each pool of a queue has an alarm: the oldest. From version.PausedDeadTasks on, that
// leaves out the dead letters of the fair keys that are paused without an end.

// nextToExpire returns the task of a pool that has the alarm, or 0.
func (q *queue) nextToExpire(pool int) taskstore.Ref {
	if pool == letterPool && q.keyed != nil {
		return q.keyed.expiring
	}
	return q.keptIn(pool).First
}

// oldestExpiring computes keyed.expiring.
func (k *keyed) oldestExpiring() taskstore.Ref {
	if k.table.shared.ClusterVersion < version.PausedDeadTasks {
		return k.queue.letters.First
	}

	unkeyed := k.oldestUnkeyed[letterPool]
	letter, at := k.keys.OldestExpiring()
	if letter == 0 || (unkeyed != 0 && k.table.peek(unkeyed).more.at <= at) {
		return unkeyed
	}
	return letter
}

// LettersChanged moves the alarm to the dead letter that expires next.
func (k *keyed) LettersChanged() {
	was := k.expiring
	k.expiring = k.oldestExpiring()
	if was == k.expiring {
		return
	}

	for _, r := range [...]taskstore.Ref{was, k.expiring} {
		if x := k.table.unpacked(r); x != nil {
			k.table.setAlarm(x)
		}
	}
}

// followLetters follows a task that has become a dead letter, or has ceased to be one.
func (t *Table) followLetters(x *task) {
	if c := x.account(); c != nil {
		var at uint64
		if oldest := t.peek(c.OldestLetter()); oldest != nil {
			at = oldest.more.at
		}
		c.SetOldestDeath(at)
	}
	if k := x.queue.keyed; k != nil {
		k.LettersChanged()
	}
}

// KeepPausedLetters is the migration to version.PausedDeadTasks.
func (t *Table) KeepPausedLetters() {
	for _, q := range t.queues { // in any order: heaps are ordered by what is in them (R1)
		if q.keyed != nil {
			q.keyed.LettersChanged()
		}
	}
}
