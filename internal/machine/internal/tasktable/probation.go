package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// From version 5 on, a task is a suspect only when its next loss may kill it, and a running suspect is on
// probation: its session gets no other task that has lost a worker, so that a crash points at one task.
//
// The first probation is short, because plain restarts also make suspects. It finds a task that crashes
// its worker at once. Any further one lasts twice as long as the task has run before a loss, and clears it.

// minProbation is the length of the first probation. Each one ends with a renewal, which shows that
// the worker has survived it.
const minProbation = second

// refuses reports whether the session's suspect keeps it from taking a task of that rank.
func (o *owner) refuses(r rank) bool {
	return o.suspects > 0 && (r == suspects || r == lost && o.suspect.losses() != nil)
}

// reviewProbation ends the probation of a running suspect if it has lasted long enough.
func (t *Table) reviewProbation(a *table.Step, x *task) {
	t.excuse(x)
	l := x.losses()
	switch {
	case x.rank != suspects:
	case l == nil: // it is cancelled, or became a suspect before version 5
		t.relax(x, lost)
	case x.unconfirmed() || a.Clock < table.Later(l.since, minProbation):
	case x.crashesLeft() > 0 && !l.excused:
		t.relax(x, lost)
	case (a.Clock-l.since-minProbation)/2 >= l.longest:
		t.relax(x, returned)
		t.acquit(x)
		x.crashes = 0
		t.recount(x)
	}
}

// excuse spares a task its probation if another one has since been found to crash workers, which
// explains the losses that it shared. The task stays one loss short of a long probation. Short ones would
// let every further culprit crash a worker in every round.
//
// Tasks are excused when they are next looked at, which bounds the work of an entry.
func (t *Table) excuse(x *task) {
	l := x.losses()
	if l == nil || !l.shared || t.culpritFound == 0 || l.since > t.culpritFound || x.crashesLeft() > 1 {
		return
	}
	x.changing()
	t.forgetBlames(x)
	l.excused = true
	for x.crashes > 0 && x.crashesLeft() <= 1 {
		x.crashes--
	}
	t.relax(x, lost)
}

// relax gives a task a less suspicious rank, wherever it is.
func (t *Table) relax(x *task, to rank) {
	if x.rank >= to {
		return
	}
	x.changing()
	ready := x.place == command.StateReady
	if ready {
		t.move(x, command.StateNone, nil)
	} else if x.owner != nil {
		t.unsuspect(x)
	}
	if x.rank = to; ready {
		t.move(x, command.StateReady, nil)
		t.touch(x.queue)
	}
}

// noteOtherCauses records, when a session ends, whether its suspect ran beside another task that had
// lost a worker. Either may then have caused the crash. With too many claims to examine, it assumes so.
func (o *owner) noteOtherCauses() {
	if o.suspects == 0 || o.suspect.losses() == nil {
		return
	}
	examined := 0
	for _, w := range o.workers {
		for x := w.claims.First; x != nil; x = x.mates.Next {
			if examined++; x.rank == lost || examined > command.MaxTasksExamined {
				o.suspect.changing()
				o.suspect.losses().ambiguous = true
				return
			}
		}
	}
}
