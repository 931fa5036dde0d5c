package tasktable

import (
	"math"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/uniquekeys"
)

// QueueOccupancy is the estimated memory of a queue, and the signs that its tasks are being worked on.
type QueueOccupancy struct {
	Bytes, DeadBytes int64 // of the unfinished and of the dead tasks
	ExpiredBytes     int64 // about the part of DeadBytes whose tasks have missed their deadline
	DeferredBytes    int64 // about the part of Bytes whose first attempt waits for a time or for other tasks

	Unfinished, Ready, Running, Dead, Succeeded uint64

	// These count since this replica loaded its state.
	Saves    uint64 // new checkpoints
	Refusals uint64 // attempts that a full cluster has ended, as far as their ends show it
	Snoozes  uint64 // attempts that their handler has put off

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
		Succeeded: q.succeeded, Paused: q.paused,
		Saves: q.observed.saves, Refusals: uint64(q.observed.refusals), Snoozes: uint64(q.observed.snoozes),
	}
	o.Unfinished = q.unstarted() + o.Running

	beside := uint64(q.indexBytes+q.scheduler.Memory()-q.uniques.Outliving()) + q.observed.asides[unfinishedHolder]
	o.Bytes = int64(table.Allocated(q.pending+o.Unfinished*taskRoom+beside) + o.Unfinished*taskMemory)

	letters, expired := q.shares[letterPool].weight(), q.shares[expiredPool].weight()
	o.DeadBytes = int64(table.Allocated(letters+expired+q.observed.asides[deadHolder]) + o.Dead*taskMemory)
	if expired > 0 {
		o.ExpiredBytes = int64(float64(o.DeadBytes) * (float64(expired) / float64(letters+expired)))
	}
	if q.deferred > 0 {
		o.DeferredBytes = int64(float64(o.Bytes) * float64(q.deferred) / float64(q.pending+o.Unfinished*taskRoom))
	}

	for _, x := range []*task{q.table.peek(q.scheduled.Last), q.table.peek(q.retrying.Last)} {
		if x != nil {
			o.LastReturned = max(o.LastReturned, x.claim)
		}
	}
	if o.Ready > 0 && q.nextStart() > clock {
		o.StartInterval = time.Duration(q.settings.Every)
	}
	return o
}

// windowSamples is about how many unique keys WindowOccupancy visits, beside one for each queue.
const windowSamples = 4096

// WindowOccupancy returns, by queue, the memory of the unique keys that finished tasks hold until their windows
// end. It also calls each for a sample of them, with the time that is left and the memory that the key stands for.
func (t *Table) WindowOccupancy(now uint64, each func(bytes int64, left time.Duration)) map[string]int64 {
	all := map[string]int64{}
	var sample []uniquekeys.Key
	for name, q := range t.queues {
		if q.uniques.Outliving() == 0 {
			continue
		}
		all[name] = int64(table.Allocated(uint64(q.uniques.Outliving())))

		var sampled int64
		sample = slices.AppendSeq(sample[:0], q.uniques.SampleOutliving(windowSamples))
		for _, u := range sample {
			sampled += uniquekeys.Memory(u.Name)
		}

		for _, u := range sample {
			until := t.corrections.until(&u)
			each(all[name]*uniquekeys.Memory(u.Name)/sampled, time.Duration(min(until-min(until, now), math.MaxInt64)))
		}
	}
	return all
}
