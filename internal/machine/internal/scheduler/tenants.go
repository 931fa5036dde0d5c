package scheduler

import (
	"cmp"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
)

// TenantMemory is the heap that a tenant takes beside its key.
const TenantMemory = 208

// fairness is the tenants of a queue. A queue whose tasks have no fair key has none of this state.
type fairness struct {
	tenants     map[string]*tenant
	lastTurn    uint64
	unkeyedTurn uint64 // at version 2
}

// tenant is a fair key that has ready or running tasks.
type tenant struct {
	turn     uint64     // of all its backlogs, at version 2; unique in the queue
	running  uint64     // its tasks that a worker has
	closed   bool       // it may start no task
	backlogs []*backlog // sorted by line, priority and rank
}

// backlog is the ready tasks of a tenant that have the same line, priority and rank.
type backlog struct {
	tenant   *tenant
	line     *Line
	priority uint8
	rank     Rank
	turn     uint64 // the lowest goes first; no other tenant has the same
	index    int    // in its heap
	tasks    taskstore.List
}

// turnOrder has the backlogs of a line by priority and class. So a start costs O(log tenants), however many tasks wait.
type turnOrder [command.NumPriorities][NumRanks]table.Heap[*backlog]

// classes are the results of Rank.class, in the order in which they are served.
var classes = [...]Rank{Suspect, Lost, Fresh}

// class is the rank among tenants. Only tasks that have lost a worker go out of turn, because a tenant can have any
// number of snoozed ones.
func (r Rank) class() Rank {
	if r == Returned {
		return Fresh
	}
	return r
}

func (b *backlog) heap() *table.Heap[*backlog] { return &b.line.backlogs[b.priority][b.rank.class()] }

// Less is for [table.Heap].
func (b *backlog) Less(o *backlog) bool {
	if b.tenant.closed != o.tenant.closed {
		return o.tenant.closed
	}
	return b.turn < o.turn || (b.turn == o.turn && b.rank < o.rank)
}

// SetIndex is for [table.Heap].
func (b *backlog) SetIndex(i int) { b.index = i }

// find returns the index of the backlog of a task in line l, or where that would be inserted.
func (n *tenant) find(l *Line, t *Task) (int, bool) {
	return slices.BinarySearchFunc(n.backlogs, l, func(b *backlog, l *Line) int {
		if b.line != l {
			return b.line.constraints.Compare(l.constraints)
		}
		return cmp.Or(cmp.Compare(b.priority, t.Priority), cmp.Compare(b.rank, t.Rank))
	})
}

// SetClosed says whether a fair key may start no task. It has no effect on a key without ready or running tasks.
func (s *Scheduler) SetClosed(key string, closed bool) {
	if s.fair == nil {
		return
	}
	if n := s.fair.tenants[key]; n != nil && n.closed != closed {
		s.savedTenants.BeforeWrite(key)
		s.reorder(n, n.turn, closed)
	}
}

// updateTenant is the part of Move that lies between leaving one list and entering the next. It adds and drops the
// task's tenant and backlog.
func (s *Scheduler) updateTenant(t *Task, from, to command.TaskState) {
	n, l := s.openTenant(t.Key), s.lineOf(t)
	switch i, found := n.find(l, t); {
	case to == command.StateReady && !found:
		b := &backlog{tenant: n, line: l, priority: t.Priority, rank: t.Rank}
		b.turn = s.firstTurn(b)
		if l.backlogs == nil {
			l.backlogs = new(turnOrder)
		}
		n.backlogs = slices.Insert(n.backlogs, i, b)
		b.heap().Push(b)
	case to != command.StateReady && found && n.backlogs[i].tasks.First == 0:
		n.backlogs[i].heap().Remove(n.backlogs[i].index)
		n.backlogs = slices.Delete(n.backlogs, i, i+1)
	}

	if from.Busy() {
		n.running--
	}
	if to.Busy() {
		n.running++
	}
	s.reorder(n, n.turn, t.KeyClosed)

	if n.running == 0 && len(n.backlogs) == 0 {
		s.countBytes(-TenantMemory)
		delete(s.fair.tenants, t.Key)
		if len(s.fair.tenants) == 0 {
			s.fair = nil
		}
	}
}

// openTenant returns the tenant of a key. A new one gets the last turn.
func (s *Scheduler) openTenant(key string) *tenant {
	if s.fair == nil {
		s.fair = &fairness{tenants: map[string]*tenant{}}
		s.resetUnkeyedTurns()
	}

	n := s.fair.tenants[key]
	if n == nil {
		n = &tenant{turn: s.fair.newTurn()}
		s.fair.tenants[key] = n
		s.countBytes(TenantMemory)
	}
	return n
}

// reorder gives a tenant a turn, and opens or closes it. Two of its backlogs may share a heap, so all leave their
// heaps before their order changes. The caller has called the tenant's write barrier.
func (s *Scheduler) reorder(n *tenant, turn uint64, closed bool) {
	if turn == n.turn && closed == n.closed {
		return
	}

	for _, b := range n.backlogs {
		b.heap().Remove(b.index)
	}
	n.turn, n.closed = turn, closed
	for _, b := range n.backlogs {
		if !s.perRound {
			b.turn = turn
		}
		b.heap().Push(b)
	}
}
