package tasktable

import (
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// From version 9 on, a limit on finished tasks drops the oldest task of the key that holds the most, so that one
// tenant does not displace the others. The tasks without a key count as one holder. If no holder is large, the
// queue's oldest task goes: otherwise many old keys with one task each would displace every new one.

// heldPools is the number of pools in which that applies. It leaves out the expired tasks.
const heldPools = letterPool + 1

// largeFrom has, by pool, the part of the queue's share that a large holder exceeds. That of the results is
// larger, because a caller may still be about to read a new one.
var largeFrom = [heldPools]uint64{resultPool: 10, letterPool: 100}

// measure is what a limit counts.
type measure int

const (
	byTasks measure = iota
	byWeight
	measures
)

// holding is the finished tasks of one key in one pool.
type holding struct {
	account *account
	tasks   table.List[task] // the oldest first
	size    [measures]uint64
	place   [measures]int32 // in holdings.largest
}

// holdings is what all keys of a queue hold in one pool.
type holdings struct {
	largest       [measures]table.Heap[rankedHolding] // those with more than one task
	keyed         [measures]uint64                    // of all holdings
	oldestUnkeyed *task
}

// rankedHolding orders holdings by one measure, the largest first.
type rankedHolding struct {
	*holding
	by measure
}

func (h rankedHolding) Less(o rankedHolding) bool {
	if h.size[h.by] != o.size[h.by] {
		return h.size[h.by] > o.size[h.by]
	}
	return h.account.key < o.account.key
}

func (h rankedHolding) SetIndex(i int) { h.place[h.by] = int32(i) }

func inHolding(x *task) *table.Links[task] { return &x.more.ties.inHolding }

// linkFinished follows a task into its queue's list of finished tasks.
func (all *accounts) linkFinished(x *task) {
	pool, c := x.pool(), x.account()
	switch {
	case pool >= heldPools:
	case c != nil:
		c.held[pool].tasks.Push(x, inHolding)
	case all.held[pool].oldestUnkeyed == nil:
		all.held[pool].oldestUnkeyed = x
	}
}

// unlinkFinished undoes linkFinished for a task that is still in its queue's list.
func (all *accounts) unlinkFinished(x *task) {
	pool, c := x.pool(), x.account()
	switch {
	case pool >= heldPools:
	case c != nil:
		c.held[pool].tasks.Remove(x, inHolding)
	case all.held[pool].oldestUnkeyed == x:
		next := x.mates.Next
		for next != nil && next.account() != nil {
			next = next.mates.Next
		}
		all.held[pool].oldestUnkeyed = next
	}
}

// countHeld adds a finished task to the size of its key's holding if n is 1, and removes it if n is -1.
func (x *task) countHeld(n int64, bytes uint64) {
	pool, c := x.pool(), x.account()
	if c == nil || pool >= heldPools {
		return
	}

	all, h := &x.queue.accounts.held[pool], &c.held[pool]
	was, is := h.size[byTasks] > 1, h.size[byTasks]+uint64(n) > 1
	for by, each := range [measures]uint64{byTasks: 1, byWeight: bytes + taskRoom} {
		h.size[by] += uint64(n) * each
		all.keyed[by] += uint64(n) * each
		switch {
		case was && is:
			all.largest[by].Fix(int(h.place[by]))
		case was:
			all.largest[by].Remove(int(h.place[by]))
		case is:
			all.largest[by].Push(rankedHolding{h, measure(by)})
		}
	}
}

// largestHolder returns the holding of the key that has the most in a pool, if that is large. Without one, it
// reports whether the tasks without a key are that holder.
func (q *queue) largestHolder(pool int, by measure) (h *holding, unkeyed bool) {
	if q.accounts == nil || pool >= heldPools {
		return nil, false
	}

	all, s := &q.accounts.held[pool], &q.shares[pool]
	total := [measures]uint64{byTasks: s.tasks, byWeight: s.weight()}[by]
	most := total / largeFrom[pool]
	if rest := total - all.keyed[by]; rest > most && s.tasks-all.keyed[byTasks] > 1 {
		most, unkeyed = rest, true
	}
	if largest := all.largest[by]; len(largest) > 0 && largest[0].size[by] > most {
		return largest[0].holding, false
	}
	return nil, unkeyed
}

// victim returns the task that a limit drops from a pool of the queue, which must not be empty.
func (t *Table) victim(q *queue, pool int, by measure) *task {
	if !t.limitsKeys() {
		return q.keptIn(pool).First
	}

	switch h, unkeyed := q.largestHolder(pool, by); {
	case h != nil:
		return h.tasks.First
	case unkeyed:
		return q.accounts.held[pool].oldestUnkeyed
	}
	return q.keptIn(pool).First
}
