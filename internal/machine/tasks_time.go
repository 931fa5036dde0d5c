package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// after returns the real time d after the command in hand was issued, but not a time in the past.
func after(a *applyStep, d uint64) uint64 { return later(a.now(), d-min(d, a.waited)) }

// lateOnArrival reports whether the deadline of a task passed before its submit was applied.
func lateOnArrival(a *applyStep, spec *command.TaskSpec) bool {
	return a.version >= version.Second && spec.Deadline != 0 && spec.Deadline <= max(a.waited, command.DeadlinePassed)
}

// markReady records when a task became ready. A task that is ready from its submit on needs no
// record, and so no extras.
func (x *task) markReady(a *applyStep) {
	if a.version >= version.Second && (x.more != nil || x.place != command.StateNone) {
		x.extra().at = a.now()
	}
}

// moment is the time of a query on the clocks that tasks use.
type moment struct {
	wall  int64  // Unix ns
	real  uint64 // see realClock
	clock uint64 // cluster time
}

func (t *tasks) moment(clock uint64, wall int64) moment {
	return moment{wall, t.shared.real.at(clock), clock}
}

// readyFor returns for how many ns a ready task has been ready.
func (x *task) readyFor(now moment) uint64 {
	if x.more != nil && x.more.at != 0 {
		return now.real - min(x.more.at, now.real)
	}
	return uint64(max(wallMinus(now.wall, x.submitted), 0))
}
