package timing

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// LastAndNext returns the last tick of a schedule that was submitted and its next one, or zero times. What the
// cluster does not know is derived from the schedule's description.
func LastAndNext(c *command.CronState, now time.Time) (last, next time.Time) {
	if c.Ticked > 0 {
		last = time.Unix(0, c.Ticked)
	} else if c.Ticked == 0 && isTick(Described(c.Schedule), time.Unix(0, c.Last)) { // from before cluster version 3
		last = time.Unix(0, c.Last)
	}

	switch known := time.Unix(0, c.Next); {
	case c.Paused:
	case known.After(now):
		next = known
	default:
		if s := Described(c.Schedule); s != nil {
			next = s.Next(now).Local()
		}
	}
	return last, next
}

// isTick tells a tick from the time of a registration. If s is nil, only a tick is a whole second.
func isTick(s Schedule, at time.Time) bool {
	if s == nil {
		return at.Nanosecond() == 0
	}
	return s.Next(at.Add(-1)).Equal(at)
}
