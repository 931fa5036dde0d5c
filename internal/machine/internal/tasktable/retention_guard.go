package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// SkipOutage is told that real time has leapt forward by ns: after an outage, at a restore, or because of a
// wrong clock. Nobody could redrive dead tasks in that time, so it does not count towards their retention.
func (t *Table) SkipOutage(ns uint64) {
	if !t.fifth() {
		return
	}
	for _, q := range t.queues { // in any order: heaps are ordered by what is in them (R1)
		if q.deadLetters() > 0 {
			q.guard.Outages = table.Later(q.guard.Outages, ns)
			t.armRetention(q)
		}
	}
}

// skipped returns the real time that does not count towards the retention of a finished task.
func (x *task) skipped() uint64 {
	if x.place != command.StateDead {
		return 0
	}
	return x.queue.guard.Outages
}
