package tasktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
	"github.com/clatter-go/clatter/internal/version"
)

// From version 9 on, the blocked tasks of a lane are in the order of their IDs, so a redriven task returns to its
// place. It displaces a later head that no worker has, and a running one when that comes back.

func (t *Table) ordersRedrives() bool { return t.shared.ClusterVersion >= version.OrderedRedrive }

// block moves a task that has joined a lane to its place among the blocked tasks.
func (t *Table) block(x *task) {
	l := x.lane
	if t.tasks.ID(l.blocked.Last) < x.id || !t.ordersRedrives() {
		t.move(x, command.StateBlocked, nil)
		return
	}

	prev := t.blockedBefore(l, x.id)
	t.move(x, command.StateBlocked, nil)
	l.blocked.moveBehind(x, prev)
	l.inserted = x.id
}

// blockedBefore returns the last blocked task of a lane that is older than id, or 0. It tries the end of
// the lane and then the last insertion, because a large redrive would otherwise take quadratic time.
func (t *Table) blockedBefore(l *lane, id command.TaskID) (prev taskstore.Ref) {
	if t.tasks.ID(l.blocked.Last) < id {
		return l.blocked.Last
	}

	next := l.blocked.First
	if x := t.peekID(l.inserted); x != nil && x.lane == l && x.place == command.StateBlocked && x.id < id {
		next = x.Ref()
	}
	for ; next != 0 && t.tasks.ID(next) < id; next = t.tasks.Next(next, taskstore.InPlace) {
		prev = next
		t.laneSteps++
	}
	return prev
}

// yieldsLane reports whether the head of a lane has an older task behind it.
func (t *Table) yieldsLane(head *task) bool {
	l := head.lane
	return l != nil && l.blocked.First != 0 && t.tasks.ID(l.blocked.First) < head.id && t.ordersRedrives()
}

// displace blocks the head of a lane, which keeps its backoff, and lets the oldest task go.
func (t *Table) displace(a *table.Step, head *task) {
	wasReady := head.place == command.StateReady
	t.block(head)
	if wasReady && head.more != nil {
		head.more.at = 0 // it was the time at which it became ready
	}
	t.advance(a, head)
}

// closesLaneCycle reports whether a dead task waits for one that waits for a later task of its lane, which is possible
// through a group. Back at its place, it would hold that task up for ever.
func (t *Table) closesLaneCycle(x *task) bool {
	if !t.ordersRedrives() || x.lane == nil || !x.held() {
		return false
	}
	l := x.queue.lanes[x.lane.key]
	if l == nil {
		return false
	}

	later := l.head
	if later.id < x.id {
		later = t.peek(l.blocked.First)
		if prev := t.blockedBefore(l, x.id); prev != 0 {
			later = t.peek(t.tasks.Next(prev, taskstore.InPlace))
		}
	}
	if later == nil {
		return false
	}

	w := t.findWaiters(later)
	return slices.ContainsFunc(x.more.ties.after, func(id command.TaskID) bool { return id < x.id && w.tasks[id] })
}

// SortLanes is the migration to version 9 that orders the tasks which were redriven before.
func (t *Table) SortLanes() {
	var blocked []command.TaskID
	for _, q := range t.queues { // in any order: no lane depends on another
		for _, l := range q.lanes {
			blocked = blocked[:0]
			for r := l.blocked.First; r != 0; r = t.tasks.Next(r, taskstore.InPlace) {
				blocked = append(blocked, t.tasks.ID(r))
			}
			if slices.IsSorted(blocked) {
				continue
			}

			slices.Sort(blocked)
			for _, id := range blocked {
				t.move(t.task(id), command.StateBlocked, nil)
			}
		}
	}
}
