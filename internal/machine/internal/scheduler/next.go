package scheduler

import (
	"cmp"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
)

// Pass is a series of calls to Next, during which no worker is added and no session begins to take suspects. It
// remembers that all workers refuse suspects, so that not every start has to find that out.
type Pass struct{ suspectsRefused bool }

// Next returns the task whose turn it is among those that a waiting worker may run, and that worker's session. It
// returns 0 if there is none.
//
// It changes no turn. To start the task, call Age, Move and UseTurn, and then Wait or Withdraw for the worker.
func (s *Scheduler) Next(pass *Pass) (taskstore.Ref, command.SessionID) {
	if s.workers.first() == nil || s.ranked == [NumRanks]uint32{} {
		return 0, 0
	}

	for p := range command.NumPriorities { // the lowest first, which has waited the longest
		if s.ready[p] > 0 && s.isOverdue(p) {
			if task, w := s.nextAt(p, maxSkips, pass); w != nil {
				return task, w.Session.ID
			}
		}
	}
	for p := command.NumPriorities - 1; p >= 0; p-- {
		if s.ready[p] > 0 {
			if task, w := s.nextAt(p, 0, pass); w != nil {
				return task, w.Session.ID
			}
		}
	}
	return 0, 0
}

// nextAt is Next for one priority, among the lines in which that was skipped at least minSkips times.
func (s *Scheduler) nextAt(priority int, minSkips uint8, pass *Pass) (taskstore.Ref, *Worker) {
	for _, class := range classes {
		if s.ranked[class] == 0 || (class == Suspect && pass.suspectsRefused) {
			continue
		}

		var best candidate
		var worker *Worker
		for l := range s.lines() {
			c := s.firstOf(l, priority, class)
			if c.task == 0 || l.unserved || s.skipsOf(l)[priority] < minSkips || !s.precedes(c, best) {
				continue
			}

			w, served := s.workers.pick(&l.constraints, class)
			l.unserved = !served
			if w != nil {
				best, worker = c, w
			} else if l == &s.open { // it admits every worker, so all have refused the rank
				pass.suspectsRefused = true
			}
		}
		if worker != nil {
			return best.task, worker
		}
	}
	return 0, nil
}

// candidate is a ready task with the turn of its key. The zero value is no task.
type candidate struct {
	task taskstore.Ref
	rank Rank
	turn uint64
}

// precedes reports whether c, which is a task, goes before o.
func (s *Scheduler) precedes(c, o candidate) bool {
	if o.task == 0 {
		return true
	}
	if order := cmp.Or(cmp.Compare(c.turn, o.turn), cmp.Compare(c.rank, o.rank)); order != 0 {
		return order < 0
	}
	return s.shared.Tasks.ID(c.task) < s.shared.Tasks.ID(o.task)
}

// firstOf returns the task of a line, priority and class whose turn it is, among those whose keys are open.
func (s *Scheduler) firstOf(l *Line, priority int, class Rank) candidate {
	unkeyed := candidate{task: l.unkeyed[priority][class].First, rank: class}
	if first := l.unkeyed[priority][Returned].First; class == Fresh && first != 0 {
		unkeyed.task, unkeyed.rank = first, Returned
	}
	if s.fair == nil {
		return unkeyed
	}

	unkeyed.turn = *s.unkeyedTurn(l, uint8(priority))
	if l.backlogs == nil || len(l.backlogs[priority][class]) == 0 {
		return unkeyed
	}
	b := l.backlogs[priority][class][0]
	if keyed := (candidate{b.tasks.First, b.rank, b.turn}); !b.tenant.closed && s.precedes(keyed, unkeyed) {
		return keyed
	}
	return unkeyed
}
