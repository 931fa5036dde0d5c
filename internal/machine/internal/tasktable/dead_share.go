package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/fairkeys"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// From version.DeadShares on, dead letters count against no limit of a backlog. They are never dropped for memory
// either, so whoever has too many is refused new tasks. A holder is a fair key in a queue, or the queue's tasks
// without a key.
//
// A holder may have a quarter of the memory. That share halves with each 64th by which all dead letters exceed a
// quarter, so their sum grows only with the logarithm of the number of failing holders: it is 30% for two, and 35% for
// fifty. A holder with few dead letters stays below its share.
//
// A program that keeps using fresh keys never has a large holder. So from 7/16 of the memory on, the same rule also
// applies to each queue without its largest holder, and refuses all its keys.

const (
	// assumedMemory stands in for a Bounds.Memory that is not set.
	assumedMemory = 4 << 30

	// taskOverhead is about what a task takes beside its weight, if it has a fair key of its own.
	taskOverhead = 512

	// A share never falls below the memory divided by these.
	leastHolderShare = 1024
	leastQueueShare  = 256

	deadShareAdvice = "; fix what makes them fail, and free them with 'clatter tasks redrive' or 'clatter tasks purge'"
)

func (t *Table) sharesDead() bool { return t.shared.ClusterVersion >= version.DeadShares }

// footprint estimates the memory of tasks.
func footprint(s fairkeys.Size) uint64 {
	return table.Allocated(s[fairkeys.ByWeight]) + s[fairkeys.ByTasks]*taskOverhead
}

func (s *share) size() fairkeys.Size {
	return fairkeys.Size{fairkeys.ByTasks: s.tasks, fairkeys.ByWeight: s.weight()}
}

// usageOf returns what a holder has in the queue.
func (q *queue) usageOf(key string) fairkeys.Usage {
	if key != "" {
		return q.keys().Find(key).Usage()
	}

	n := q.unstarted() + q.count[command.StateRunning]
	return q.keys().Unkeyed(fairkeys.Usage{
		Unfinished: fairkeys.Size{fairkeys.ByTasks: n, fairkeys.ByWeight: q.pending + n*taskRoom},
		Letters:    q.shares[letterPool].size(),
		Expired:    q.shares[expiredPool].size(),
	})
}

// heldLetters is the footprint that is compared with a holder's share. One large task is no sign of a failing holder.
func heldLetters(s fairkeys.Size) uint64 {
	if s[fairkeys.ByTasks] <= 1 {
		return 0
	}
	return footprint(s)
}

// mostLetters returns heldLetters of the queue's largest holder.
func (q *queue) mostLetters() uint64 {
	return max(heldLetters(q.keys().MostLetters()), heldLetters(q.usageOf("").Letters))
}

// deadShares is the state of the rule at one moment.
type deadShares struct {
	memory uint64
	total  uint64 // footprint of all dead letters, without excess
	excess uint64 // of the largest holder over a quarter, as after the death of its backlog; it shrinks no share
}

func (t *Table) deadShares() deadShares {
	d := deadShares{memory: t.limit.Memory}
	if !isSet(d.memory) && !isSet(t.limit.AllDead) {
		d.memory = assumedMemory
	}

	if p := &t.pools[letterPool]; p.tasks > 0 && t.sharesDead() {
		d.total = footprint(fairkeys.Size{fairkeys.ByTasks: p.tasks, fairkeys.ByWeight: p.weight})
	}
	if d.total > d.memory/4 {
		d.excess = max(t.pools[letterPool].shares[0].queue.mostLetters(), d.memory/4) - d.memory/4
		d.total -= d.excess
	}
	return d
}

// DeadExcess returns by how much the largest holder of dead letters exceeds a quarter of the memory.
func (t *Table) DeadExcess() uint64 { return t.deadShares().excess }

// halvedFrom returns a quarter of the memory, halved for each 64th by which the total exceeds from.
func (d deadShares) halvedFrom(from uint64) uint64 {
	return (d.memory / 4) >> ((max(d.total, from) - from) / max(d.memory/64, 1))
}

func (d deadShares) ofHolder() uint64 {
	return max(d.halvedFrom(d.memory/4), d.memory/leastHolderShare, 1)
}

func (d deadShares) queuesFrom() uint64 { return max(d.memory/16*7, 1) }

func (d deadShares) ofQueue() uint64 {
	return max(d.halvedFrom(d.queuesFrom()), d.memory/leastQueueShare, 1)
}

// queuePercent says how close the queue is to being refused as a whole, which it is from 100 on.
func (d deadShares) queuePercent(q *queue) uint64 {
	spread := footprint(q.shares[letterPool].size()) - q.mostLetters()
	return min(100*spread/d.ofQueue(), 100*d.total/d.queuesFrom())
}

// deadPercent returns QueueStats.DeadPercent.
func (t *Table) deadPercent(q *queue) uint64 {
	d := t.deadShares()
	if d.total == 0 {
		return 0
	}
	return max(100*q.mostLetters()/d.ofHolder(), d.queuePercent(q))
}

// refuseForDead refuses a new task because of dead letters, or is OK. A schedule keeps its key, so the failures of
// other keys do not stop its ticks.
func (t *Table) refuseForDead(q *queue, key string, letters fairkeys.Size, tick bool) command.Result {
	d, held := t.deadShares(), heldLetters(letters)
	switch {
	case d.total < d.memory/4:
	case held >= d.ofHolder():
		return table.Full(command.BoundKeyDead, "bytes of dead tasks "+holderText(key)+deadShareAdvice, d.ofHolder())
	case d.queuePercent(q) >= 100 && (!tick || held > 0):
		return table.Full(command.BoundQueueDead, "bytes of dead tasks of the queue"+deadShareAdvice, d.ofQueue())
	}
	return command.Result{}
}

func holderText(key string) string {
	if key == "" {
		return "without a fair key"
	}
	return `of fair key "` + key + `"`
}
