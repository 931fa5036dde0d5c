package doctor

import (
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
)

const (
	defaultMemoryLimit = 1 << 40
	largeState         = 64 << 20 // below it, the lack of a memory limit is not worth a note
)

func (e *examination) checkCapacity() {
	for _, l := range e.State.Limits {
		e.checkDeadLimit(l)
		if l.Name == node.LimitMemoryBytes && l.Max == defaultMemoryLimit && l.Used >= largeState {
			e.report(Note, "memory_unlimited", "Set memory_bytes to what the smallest voter can spare; see 'clatter limits set --help'.",
				"The state takes %d MiB on every voter and standby, and memory_bytes is not set, so it can outgrow their memory.", l.Used>>20)
		}
		refusesAt, when := l.Max, "when it is reached"
		if l.Name == node.LimitMemoryBytes {
			refusesAt, when = l.Max/4*3, "from three quarters of it"
		}
		if !l.Hard || l.Max <= 0 || !l.Full && float64(l.Used)*100 <= float64(refusesAt)*limitPercent {
			continue
		}
		level, effect := Warning, "Calls will be refused "+when
		if l.Full || l.Used >= l.Max {
			level, effect = Error, "Calls that need more are refused"
		}
		e.report(level, "limit", "Raise the limit as 'clatter limits set --help' describes, or delete data that is no longer needed.", "%d of %d are used of the limit %q. %s.", l.Used, l.Max, l.Name, effect)
	}
	if behind := e.State.WallClock.Behind; behind > maxClockSkew {
		e.report(Warning, "clock", "Fix time synchronization on the voters.", "The leader's clock is %s behind earlier readings in the log.", display.Duration(behind))
	}
}
