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
// quarter, so their sum grows only with the logarithm of the number of failing holders: it is 27% for two, and 35% for
// fifty. Large holders, such as those whose accepted backlog has died, count together with at most a quarter against
// the others.
//
// A program that keeps using fresh keys never has a large holder. So from 7/16 of the memory on, a similar rule
// applies to each queue without its large holders, and refuses all its keys.

const (
	// assumedMemory stands in for a Bounds.Memory that is not set.
	assumedMemory = 4 << 30

	// taskOverhead is about what a task takes beside its weight, if it has a fair key of its own.
	taskOverhead = 512

	// footprintFactor times the weight of tasks exceeds their footprint.
	footprintFactor = 4

	// A holder is large above the memory divided by this.
	largeHolder = 8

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

// largeLetters returns the footprint of the queue's large holders.
func (q *queue) largeLetters(memory uint64) (sum uint64) {
	add := func(s fairkeys.Size) {
		if held := heldLetters(s); held > memory/largeHolder {
			sum += held
		}
	}
	add(q.usageOf("").Letters)
	q.keys().VisitLetters(memory/largeHolder/footprintFactor, add)
	return sum
}

// deadShares is the state of the rule at one moment.
type deadShares struct {
	memory uint64
	total  uint64 // footprint of all dead letters
	excess uint64 // of the large holders together over a quarter
}

func (t *Table) deadShares() deadShares {
	d := deadShares{memory: t.limit.Memory}
	if !isSet(d.memory) && !isSet(t.limit.AllDead) {
		d.memory = assumedMemory
	}

	p := &t.pools[letterPool]
	if t.sharesDead() {
		d.total = footprint(fairkeys.Size{fairkeys.ByTasks: p.tasks, fairkeys.ByWeight: p.weight})
	}
	if d.total <= d.memory/4 {
		return d
	}

	var large uint64
	p.shares.Visit(func(s *share) bool {
		large += s.queue.largeLetters(d.memory)
		return s.weight() > d.memory/largeHolder/footprintFactor
	})
	d.excess = min(large-min(large, d.memory/4), d.total)
	return d
}

// DeadExcess returns by how much the large holders of dead letters together exceed a quarter of the memory.
func (t *Table) DeadExcess() uint64 { return t.deadShares().excess }

// halved returns a quarter of the memory, halved for each 64th by which total exceeds from.
func (d deadShares) halved(total, from uint64) uint64 {
	return (d.memory / 4) >> ((total - min(total, from)) / max(d.memory/64, 1))
}

// ofHolder returns the share of a holder. The excess counts only against those that are large themselves.
func (d deadShares) ofHolder() uint64 {
	ofSmall := min(d.halved(d.total-d.excess, d.memory/4), d.memory/largeHolder)
	return max(d.halved(d.total, d.memory/4), ofSmall, d.memory/leastHolderShare, 1)
}

// ofQueue returns the share of a queue, and how close it is to being refused as a whole, which it is from 100 on.
func (d deadShares) ofQueue(q *queue) (share, percent uint64) {
	counted, from := d.total-d.excess, max(d.memory/16*7, 1)
	share = max(d.halved(counted, from), d.memory/leastQueueShare, 1)

	all := footprint(q.shares[letterPool].size())
	spread := all - min(all, max(q.largeLetters(d.memory), q.mostLetters()))
	return share, min(100*spread/share, 100*counted/from)
}

// deadPercent returns QueueStats.DeadPercent.
func (t *Table) deadPercent(q *queue) uint64 {
	d := t.deadShares()
	if d.total == 0 {
		return 0
	}
	_, percent := d.ofQueue(q)
	return max(100*q.mostLetters()/d.ofHolder(), percent)
}

// refuseForDead refuses a new task because of dead letters, or is OK. A schedule keeps its key, so the failures of
// other keys do not stop its ticks.
func (t *Table) refuseForDead(q *queue, key string, letters fairkeys.Size, tick bool) command.Result {
	d, held := t.deadShares(), heldLetters(letters)
	if d.total < d.memory/4 {
		return command.Result{}
	}

	if held >= d.ofHolder() {
		return table.Full(command.BoundKeyDead, "bytes of dead tasks "+holderText(key)+deadShareAdvice, d.ofHolder())
	}
	if share, percent := d.ofQueue(q); percent >= 100 && (!tick || held > 0) {
		return table.Full(command.BoundQueueDead, "bytes of dead tasks of the queue"+deadShareAdvice, share)
	}
	return command.Result{}
}

func holderText(key string) string {
	if key == "" {
		return "without a fair key"
	}
	return `of fair key "` + key + `"`
}
