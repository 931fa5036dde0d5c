package tasktable

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// QueueOccupancy is the estimated memory of a queue, and the signs that its tasks are being worked on.
type QueueOccupancy struct {
	Bytes, DeadBytes int64 // of the unfinished and of the dead tasks
	DeferredBytes    int64 // about the part of Bytes whose first attempt waits for a time or for other tasks

	Unfinished, Ready, Running, Dead, Succeeded uint64

	Saves         uint64 // new checkpoints since this replica loaded its state
	Paused        bool
	LastReturned  command.Token // the latest claim of a task that has since been delayed
	OldestRunning time.Duration
	StartInterval time.Duration // of the rate limit, while that holds tasks back
}

// Occupancy describes the queues that have unfinished or dead tasks, by name. It visits every queue and worker once.
func (t *Table) Occupancy(clock uint64, wall int64) map[string]QueueOccupancy {
	oldest := map[*queue]uint64{}
	for _, o := range t.owners {
		for _, w := range o.workers {
			oldest[w.queue] = max(oldest[w.queue], w.oldestClaim(moment{wall: wall}))
		}
	}

	all := map[string]QueueOccupancy{}
	for name, q := range t.queues {
		if o := q.occupancy(clock); o.Unfinished+o.Dead > 0 {
			o.OldestRunning = time.Duration(oldest[q])
			all[name] = o
		}
	}
	return all
}

func (q *queue) occupancy(clock uint64) QueueOccupancy {
	o := QueueOccupancy{
		Ready: q.count[command.StateReady], Running: q.count[command.StateRunning], Dead: q.count[command.StateDead],
		Succeeded: q.succeeded, Saves: q.saves, Paused: q.paused,
	}
	o.Unfinished = q.unstarted() + o.Running
	o.Bytes = int64(table.Allocated(q.pending+o.Unfinished*taskRoom+uint64(q.indexBytes)) + o.Unfinished*taskMemory)
	o.DeadBytes = int64(table.Allocated(q.shares[letterPool].weight()+q.shares[expiredPool].weight()) + o.Dead*taskMemory)
	if q.deferred > 0 {
		o.DeferredBytes = int64(float64(o.Bytes) * float64(q.deferred) / float64(q.pending+o.Unfinished*taskRoom))
	}

	for _, x := range []*task{q.scheduled.Last, q.retrying.Last} {
		if x != nil {
			o.LastReturned = max(o.LastReturned, x.claim)
		}
	}
	if o.Ready > 0 && q.nextStart() > clock {
		o.StartInterval = time.Duration(q.settings.Every)
	}
	return o
}
