package tasktable

import "github.com/clatter-go/clatter/internal/machine/internal/table"

// No rule cures a worker that runs more tasks than its memory holds, so queries count the tasks that were
// lost together for an operator. The count is derived from what each cluster version stores anyway.

const (
	reportedLosses = 3
	reportedFor    = 3600 * second // after the last loss, because a task may run for days
	reportSample   = 256           // tasks of one list, or backlogs of one heap, that a query examines
)

// lostTogether reports whether the task counts for QueueStats.LostTogether.
func (x *task) lostTogether(now moment) bool {
	if x.lost < reportedLosses || x.rank > lost {
		return false
	}
	if x.more != nil && x.more.log != nil { // version 1 stores no time
		if all := x.more.log.failures; len(all) > 0 && table.SubWall(now.wall, all[len(all)-1].At) > reportedFor {
			return false
		}
	}
	// Below version 5, a task outlives three losses only if the first was shared, and so was not charged.
	if l := x.losses(); l != nil && !l.uncharged {
		return l.shared && x.crashes >= reportedLosses
	}
	return x.crashes >= reportedLosses-1
}

func (l *taskList) countLostTogether(now moment) (n uint64) {
	for x, i := l.First, 0; x != nil && i < reportSample; x, i = x.mates.Next, i+1 {
		if x.lostTogether(now) {
			n++
		}
	}
	return n
}

// countLostTogether examines the ready tasks of a line.
func (l *line) countLostTogether(now moment) (n uint64) {
	for p := range l.ready {
		for _, r := range [...]rank{suspects, lost} {
			n += l.ready[p][r].countLostTogether(now)
			if l.turns == nil {
				continue
			}
			backlogs := l.turns[p][r]
			for _, b := range backlogs[:min(len(backlogs), reportSample)] {
				n += b.tasks.countLostTogether(now)
			}
		}
	}
	return n
}
