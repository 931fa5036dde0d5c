package tasktable

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

const setRetentions = command.SetRetention | command.SetDeadRetention

// retentionGuard keeps partitions and outages from erasing the finished tasks of a queue, from version 5 on.
type retentionGuard struct {
	// chosen has the retentions of results and dead tasks that a new process has set last, or 0.
	chosen [letterPool + 1]uint64

	// outages is the real time that did not age dead tasks. Their extras.at is real time minus this.
	outages uint64
}

func (g *retentionGuard) Fields(k *codec.Coder) {
	k.Uint64(&g.chosen[resultPool])
	k.Uint64(&g.chosen[letterPool])
	k.Uint64(&g.outages)
}

// guardRetentions undoes each shortening in next that nobody has asked for. declared has the settings of
// the declaration that causes the change, if there is one. A new process may shorten what it sets. One
// that returns may only bring back what was chosen last, because a newer process may still be cut off.
// If nothing was chosen, as in a queue that was deleted and created again, it may only replace a default.
func (q *queue) guardRetentions(next *command.QueueSettings, declared command.Setting, returning bool) {
	if declared&command.SetRetention != 0 && q.settings.DeadRetention == 0 && next.DeadRetention == 0 {
		declared |= command.SetDeadRetention // its default follows Retention
	}
	fields := [...]*uint64{resultPool: &next.Retention, letterPool: &next.DeadRetention}
	isDefault := [...]bool{resultPool: q.settings.Retention == defaultRetention, letterPool: q.settings.DeadRetention == 0}
	for pool, setting := range [...]command.Setting{resultPool: command.SetRetention, letterPool: command.SetDeadRetention} {
		least, chosen := q.retention(pool), &q.guard.chosen[pool]
		if declared&setting != 0 && !returning {
			*chosen = retentionOf(next, pool)
		}
		if declared&setting != 0 && (*chosen != 0 || isDefault[pool]) {
			least = min(least, *chosen)
		}
		if retentionOf(next, pool) < least {
			*fields[pool] = least
		}
	}
}

// inheritRetentions follows inheritControls. A default does not shorten a retention of the backup, because
// in a new cluster the process that sets it may not have started yet.
func (q *queue) inheritRetentions(backup *command.QueueSettings, present *queue) {
	q.guard.chosen = present.guard.chosen
	if q.settings.Retention == defaultRetention {
		q.settings.Retention = max(defaultRetention, backup.Retention)
	}
	if kept := retentionOf(backup, letterPool); q.settings.DeadRetention == 0 && kept > q.retention(letterPool) {
		q.settings.DeadRetention = kept
	}
}

// SkipOutage is told that real time has leapt forward by ns: after an outage, at a restore, or because of a
// wrong clock. Nobody could redrive dead tasks in that time, so it does not count towards their retention.
func (t *Table) SkipOutage(ns uint64) {
	if !t.fifth() {
		return
	}
	for _, q := range t.queues { // in any order: heaps are ordered by what is in them (R1)
		if q.deadLetters() > 0 {
			q.guard.outages = table.Later(q.guard.outages, ns)
			t.armRetention(q)
		}
	}
}

// skipped returns the real time that does not count towards the retention of a finished task.
func (x *task) skipped() uint64 {
	if x.place != command.StateDead {
		return 0
	}
	return x.queue.guard.outages
}
