package timing

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// The limits of one command, so that its entry holds up no others for long. It has at least one tick.
const (
	BatchTasks = 512
	batchBytes = 4 << 20 // of payloads
)

// Batch decides on stored schedules that are due at now. It leaves what does not fit one command for the next.
// The schedules share its ticks equally, so that one which is far behind, and perhaps refused, delays no other.
func Batch(due []command.DueCron, now time.Time) (batch command.TickCrons) {
	parsed := map[string]Schedule{"": nil} // loading a zone reads a file
	parse := func(text string) Schedule {
		s, ok := parsed[text]
		if !ok {
			s = Described(text)
			parsed[text] = s
		}
		return s
	}

	tasks, bytes := BatchTasks, batchBytes
	share := max(BatchTasks/max(len(due), 1), 1)
	for i := 0; i < len(due) && tasks > 0 && bytes > 0; i++ {
		c := &due[i]
		part := partFor(c)
		if schedule := parse(c.Schedule); schedule == nil {
			part.Unreadable = true
		} else {
			last := time.Unix(0, c.Last)
			aligned := Align(schedule, c.Progress, last, now)
			plan := Plan{
				Schedule: aligned, CatchUp: c.CatchUp, Expiry: time.Duration(c.Expire),
				Previous: parse(c.Previous), Since: c.Since, Rewound: c.Rewound,
			}
			part.Ticks, part.Next = plan.take(last, now, min(share, 1+bytes/(1+c.PayloadBytes)))
			part.LocalTicks = aligned.Locals(part.Ticks, part.Next)
		}
		tasks -= len(part.Ticks)
		bytes -= len(part.Ticks) * c.PayloadBytes
		batch.Crons = append(batch.Crons, part)
	}
	return batch
}

// take returns up to most of the due ticks, and the tick that follows them.
func (p *Plan) take(last, now time.Time, most int) (ticks []uint64, next int64) {
	for _, tick := range p.first(most+1, last, now) {
		if len(ticks) == most {
			return ticks, tick.UnixNano()
		}
		ticks = append(ticks, uint64(tick.UnixNano()))
	}
	return ticks, Next(p.Schedule, now)
}

// Rewind returns the command that moves schedules back to the wall clock.
func Rewind(ahead []command.DueCron) (batch command.TickCrons) {
	for i := range ahead {
		part := partFor(&ahead[i])
		part.Rewind = true
		batch.Crons = append(batch.Crons, part)
	}
	return batch
}

func partFor(c *command.DueCron) command.CronTicks {
	return command.CronTicks{Queue: c.Queue, Name: c.Name, Stamp: c.Stamp, Last: c.Last}
}
