package fairkeys

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/queuesettings"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
)

// A limit on finished tasks drops the oldest task of the key that holds the most, so that one tenant does not
// displace the others. The tasks without a key count as one holder. If no holder is large, the queue's oldest task
// goes: otherwise many old keys with one task each would displace every new one.

// The pools of finished tasks in which that applies.
const (
	Results = queuesettings.Results
	Letters = queuesettings.Letters
	Pools   = Letters + 1
)

// largeFrom has, by pool, the part of the queue's share that a large holder exceeds. That of the results is
// larger, because a caller may still be about to read a new one.
var largeFrom = [Pools]uint64{Results: 10, Letters: 100}

// Measure is what a limit counts.
type Measure int

// The measures.
const (
	ByTasks Measure = iota
	ByWeight
	measures
)

// Size is an amount of finished tasks in each measure.
type Size [measures]uint64

// holding is the finished tasks of one key in one pool.
type holding struct {
	tasks taskstore.List // the oldest first
	size  Size
	place [measures]int32 // in holdings.largest
}

// holdings is what all keys of a queue hold in one pool.
type holdings struct {
	largest [measures]table.Heap[rankedHolding] // those with more than one task
	size    Size
}

// rankedHolding orders holdings by one measure, the largest first.
type rankedHolding struct {
	*holding
	account *Account
	by      Measure
}

func (h rankedHolding) Less(o rankedHolding) bool {
	if h.size[h.by] != o.size[h.by] {
		return h.size[h.by] > o.size[h.by]
	}
	return h.account.Key < o.account.Key
}

func (h rankedHolding) SetIndex(i int) { h.place[h.by] = int32(i) }

// Link follows a task into its queue's list of a pool.
func (c *Account) Link(pool int, task *taskstore.Node) {
	c.keys.table.Tasks.Push(&c.held[pool].tasks, taskstore.InHolding, task)
}

// Unlink undoes Link.
func (c *Account) Unlink(pool int, task *taskstore.Node) {
	c.keys.table.Tasks.Unlink(&c.held[pool].tasks, taskstore.InHolding, task)
}

// CountHeld adds a finished task to the size of the key's holding if n is 1, and removes it if n is -1.
func (c *Account) CountHeld(pool int, n int64, weight uint64) {
	all, h := &c.keys.held[pool], &c.held[pool]
	was, is := h.size[ByTasks] > 1, h.size[ByTasks]+uint64(n) > 1
	for by, each := range (Size{ByTasks: 1, ByWeight: weight}) {
		h.size[by] += uint64(n) * each
		all.size[by] += uint64(n) * each
		switch {
		case was && is:
			all.largest[by].Fix(int(h.place[by]))
		case was:
			all.largest[by].Remove(int(h.place[by]))
		case is:
			all.largest[by].Push(rankedHolding{h, c, Measure(by)})
		}
	}
}

// Holder is who holds the most of a pool.
type Holder struct {
	Large bool
	Key   string // "" stands for the tasks without one

	// These are set for a key.
	Tasks  uint64
	Oldest command.TaskID
}

// Largest returns the largest holder of a pool, of which the queue has share. all may be nil.
func (all *Keys) Largest(pool int, by Measure, share Size) (largest Holder) {
	if all == nil || pool >= Pools {
		return largest
	}

	keyed, most := &all.held[pool], share[by]/largeFrom[pool]
	if rest := share[by] - keyed.size[by]; rest > most && share[ByTasks]-keyed.size[ByTasks] > 1 {
		most, largest.Large = rest, true
	}
	if ranked := keyed.largest[by]; len(ranked) > 0 && ranked[0].size[by] > most {
		h := ranked[0]
		return Holder{Large: true, Key: h.account.Key, Tasks: h.size[ByTasks], Oldest: all.table.Tasks.ID(h.tasks.First)}
	}
	return largest
}
