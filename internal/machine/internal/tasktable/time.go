package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/fairkeys"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// after returns the real time d after the command in hand was issued, but not a time in the past.
func after(a *table.Step, d uint64) uint64 { return table.Later(a.Now(), d-min(d, a.Waited)) }

// lateOnArrival reports whether the deadline of a task passed before its submit was applied.
func lateOnArrival(a *table.Step, spec *command.TaskSpec) bool {
	return a.ClusterVersion >= version.Second && spec.Deadline != 0 && spec.Deadline <= max(a.Waited, command.DeadlinePassed)
}

// markReady records when a task became ready. A task that is ready from its submit on needs no
// record, and so no extras.
func (x *task) markReady(a *table.Step) {
	if a.ClusterVersion >= version.Second && (x.more != nil || x.place != command.StateNone) {
		x.extra().at = a.Now()
	}
}

// moment is the time of a query on the clocks that tasks use.
type moment struct {
	wall  int64  // Unix ns
	real  uint64 // see table.RealClock
	clock uint64 // cluster time
}

func (t *Table) moment(clock uint64, wall int64) moment {
	return moment{wall, t.shared.Real.At(clock), clock}
}

func (now moment) ofKeys() fairkeys.Moment { return fairkeys.Moment{Wall: now.wall, Real: now.real} }

// readyFor returns for how many ns a ready task has been ready.
func (x *task) readyFor(now moment) uint64 {
	if x.more != nil && x.more.at != 0 {
		return now.real - min(x.more.at, now.real)
	}
	return uint64(max(table.SubWall(now.wall, x.submitted), 0))
}
