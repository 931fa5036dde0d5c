package scheduler

import (
	"cmp"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Session is what the workers of one session have in common, whatever their queues.
type Session struct {
	ID      command.SessionID
	MinRank Rank // it takes no task of a lower rank; above Suspect while it runs one
}

// Worker is a session at one queue.
type Worker struct {
	Session *Session

	labels []string // sorted
	reader uint64   // see command.Want

	links   table.Links[Worker]
	waiting bool
	busy    bool // it had tasks when it began to wait
}

// Labels returns what Describe has set.
func (w *Worker) Labels() []string { return w.labels }

// Reader returns what Describe has set.
func (w *Worker) Reader() uint64 { return w.reader }

// Waiting reports whether the worker waits for a task.
func (w *Worker) Waiting() bool { return w.waiting }

// Busy returns what the last call of Wait said.
func (w *Worker) Busy() bool { return w.busy }

// Has reports whether the worker has all labels.
func (w *Worker) Has(labels []string) bool {
	for _, label := range labels {
		if _, found := slices.BinarySearch(w.labels, label); !found {
			return false
		}
	}
	return true
}

// Describe sets the sorted labels and the reader of a worker.
func (s *Scheduler) Describe(w *Worker, labels []string, reader uint64) {
	w.labels, w.reader = labels, reader
	if w.waiting {
		s.markServed(w)
	}
}

// Wait puts a worker behind the others that wait, also if it waits already. busy says that it has tasks.
func (s *Scheduler) Wait(w *Worker, busy bool) {
	s.savedWorkers.BeforeWrite(s)
	if w.waiting {
		s.workers.listOf(w).Remove(w, linksOf)
	} else {
		s.markServed(w)
	}
	w.waiting, w.busy = true, busy
	s.workers.listOf(w).Push(w, linksOf)
}

// Withdraw ends the wait of a worker, if it waits.
func (s *Scheduler) Withdraw(w *Worker) {
	if w.waiting {
		s.savedWorkers.BeforeWrite(s)
		s.workers.listOf(w).Remove(w, linksOf)
		w.waiting = false
	}
}

func (s *Scheduler) markServed(w *Worker) {
	for _, l := range s.constrained {
		l.unserved = l.unserved && !l.constraints.Admits(w)
	}
}

// waitList has the waiting workers in the order of their turns. The idle ones go first, because they start a task at
// once. A dead worker ends no task, so it stays behind them.
type waitList struct{ idle, busy table.List[Worker] }

func (q *waitList) first() *Worker { return cmp.Or(q.idle.First, q.busy.First) }

func (q *waitList) next(w *Worker) *Worker {
	if w.links.Next == nil && !w.busy {
		return q.busy.First
	}
	return w.links.Next
}

func (q *waitList) listOf(w *Worker) *table.List[Worker] {
	if w.busy {
		return &q.busy
	}
	return &q.idle
}

func linksOf(w *Worker) *table.Links[Worker] { return &w.links }

// pick returns the first waiting worker that may run a task of a line and rank, or nil. If the line only prefers its
// labels, any worker that has them goes first. served says whether the line admits some worker, at any rank.
func (q *waitList) pick(c *Constraints, r Rank) (picked *Worker, served bool) {
	for w := q.first(); w != nil; w = q.next(w) {
		if c.excludes(w) {
			continue
		}

		hasLabels := w.Has(c.Labels)
		served = served || hasLabels || c.Preferred
		switch {
		case r < w.Session.MinRank:
		case hasLabels:
			return w, true
		case c.Preferred && picked == nil:
			picked = w
		}
	}
	return picked, served
}
