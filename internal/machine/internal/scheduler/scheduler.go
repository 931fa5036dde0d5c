package scheduler

import (
	"iter"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
	"github.com/clatter-go/clatter/internal/version"
)

// Rank orders the ready tasks of one priority. A task that has had a worker goes first, because it has already waited
// for its turn. Snapshots store these values.
type Rank uint8

// The ranks.
const (
	Suspect  Rank = iota // it may be what crashes its workers
	Lost                 // its worker was lost
	Returned             // it was handed back without an attempt
	Fresh
	NumRanks
)

// Task is what the scheduler needs to know of a task. Only KeyClosed may change while the task is ready.
type Task struct {
	Node      *taskstore.Node
	Line      *Line  // from Join
	Key       string // its fair key, or ""
	KeyClosed bool   // that key may start no task
	Priority  uint8
	Rank      Rank
}

// Shared is what the schedulers of all queues have in common.
type Shared struct {
	Tasks *taskstore.Store // has the links of the ready tasks

	bytes int64 // sum of Scheduler.bytes
}

// Memory estimates the heap of the lines and tenants of all queues.
func (all *Shared) Memory() int64 { return all.bytes }

// Scheduler is the scheduler of one queue. It must not be copied after its first use.
type Scheduler struct {
	shared *Shared
	bytes  int64

	open        Line      // the tasks that any worker may run
	constrained []*Line   // the other lines, sorted by their constraints
	fair        *fairness // nil while no task with a fair key is ready or running
	workers     waitList

	ready    [command.NumPriorities]uint32 // tasks of all lines
	ranked   [NumRanks]uint32              // the same tasks by Rank.class
	perRound bool                          // turns are kept for each round, and skips for each line; from version 3 on

	savedTasks   *table.Barrier // of the queue's tasks, by ID
	savedTenants table.MapBarrier
	savedWorkers table.Barrier
}

// New returns an empty scheduler. It calls savedTasks before it changes the successor of a task in a list.
func (all *Shared) New(savedTasks *table.Barrier, clusterVersion uint8) Scheduler {
	return Scheduler{shared: all, savedTasks: savedTasks, perRound: clusterVersion >= version.Third}
}

// Memory estimates the heap of the lines and tenants.
func (s *Scheduler) Memory() int64 { return s.bytes }

func (s *Scheduler) countBytes(n int64) {
	s.bytes += n
	s.shared.bytes += n
}

// Move follows a task from one state to another. A task that becomes ready goes behind the others of its rank. Of a
// task without a fair key, only the moves from and to the ready state matter.
//
// A ready task is in a list of the scheduler, by the chain [taskstore.InPlace]. So the caller takes the task out of
// its own list before the call, and puts it into one only afterwards.
func (s *Scheduler) Move(t *Task, from, to command.TaskState) {
	hasTenant := t.Key != "" && (isActive(from) || isActive(to))
	if hasTenant {
		s.savedTenants.BeforeWrite(t.Key)
	}

	if from == command.StateReady {
		s.unlink(s.listOf(t), t.Node)
		s.ready[t.Priority]--
		s.ranked[t.Rank.class()]--
		s.lineOf(t).ready--
	}

	if hasTenant {
		s.updateTenant(t, from, to)
	}

	if to == command.StateReady {
		l := s.listOf(t)
		s.shared.Tasks.BeforeWrite(s.savedTasks, l.Last)
		s.shared.Tasks.Push(l, taskstore.InPlace, t.Node)
		s.ready[t.Priority]++
		s.ranked[t.Rank.class()]++
		s.lineOf(t).ready++
	}
}

// isActive reports whether a task in that state keeps the place of its fair key among the turns.
func isActive(state command.TaskState) bool { return state == command.StateReady || state.Busy() }

// MoveToFront puts a task that has just become ready before the others of its key, priority and rank.
func (s *Scheduler) MoveToFront(t *Task) {
	l := s.listOf(t)
	s.unlink(l, t.Node)
	s.shared.Tasks.InsertAfter(l, taskstore.InPlace, t.Node, 0)
}

func (s *Scheduler) unlink(l *taskstore.List, n *taskstore.Node) {
	tasks := s.shared.Tasks
	tasks.BeforeWrite(s.savedTasks, tasks.Prev(n.Ref(), taskstore.InPlace))
	tasks.Unlink(l, taskstore.InPlace, n)
}

// listOf returns the list in which a task is ready.
func (s *Scheduler) listOf(t *Task) *taskstore.List {
	if t.Key == "" {
		return &s.lineOf(t).unkeyed[t.Priority][t.Rank]
	}

	n := s.fair.tenants[t.Key]
	i, _ := n.find(s.lineOf(t), t)
	return &n.backlogs[i].tasks
}

// Heads yields the first task of each list of ready tasks whose rank is at most upTo.
//
// The tasks with a fair key have a list for each key. Of those it yields at most keys for each line, priority and rank,
// mostly ones whose turns come soon, and in an order that differs between replicas. With keys of 0, the order is the same.
func (s *Scheduler) Heads(upTo Rank, keys int) iter.Seq[taskstore.Ref] {
	return func(yield func(taskstore.Ref) bool) {
		for l := range s.lines() {
			if l.ready > 0 && !l.yieldHeads(upTo, keys, yield) {
				return
			}
		}
	}
}

func (l *Line) yieldHeads(upTo Rank, keys int, yield func(taskstore.Ref) bool) bool {
	for p := range command.NumPriorities {
		for r := range upTo + 1 {
			if first := l.unkeyed[p][r].First; first != 0 && !yield(first) {
				return false
			}
			if l.backlogs == nil {
				continue
			}

			heap := l.backlogs[p][r]
			for _, b := range heap[:min(len(heap), keys)] {
				if b.rank <= upTo && !yield(b.tasks.First) {
					return false
				}
			}
		}
	}
	return true
}
