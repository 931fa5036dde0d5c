package crontable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// register puts the sender's definition in force from now on.
func (e *Schedule) register(a *table.Step, c *command.Cron) {
	e.Rev = a.NewID()
	e.define(c, a.Wall)
	e.Rank = e.Rev
}

// Resume carries out CronRequest.Resume.
func (e *Schedule) Resume(a *table.Step, s *table.Session, c *command.Cron) {
	if e.CronDefinition != c.CronDefinition {
		e.Rev, e.Rank = a.NewID(), 0
		e.define(c, min(max(c.Since, e.Since), a.Wall))
	}
	e.Rank = max(e.Rank, c.Rank)
	e.addRunner(s)
	e.queue.table.noteStamp(e)
}

// define replaces the definition. A new timing is in force after since.
func (e *Schedule) define(c *command.Cron, since int64) {
	if !e.sameTiming(c.Schedule, c.Timing) {
		e.retime(c.Schedule, since)
		e.Runners = nil
	}
	if e.Options != c.Options {
		e.Runners = nil
	}
	e.Text, e.CronDefinition = c.Schedule, c.CronDefinition
}

// sameTiming compares only the descriptions if a digest is unknown.
func (e *Schedule) sameTiming(schedule string, timing uint64) bool {
	return e.Text == schedule && (e.Timing == timing || e.Timing == 0 || timing == 0)
}

// retime ends the present timing at since. Only one previous timing is kept, so ticks from before
// that one came into force are given up. The local progress ends too, because the zone may be another.
func (e *Schedule) retime(schedule string, since int64) {
	e.Last, e.Since, e.Previous = max(e.Last, e.Since), since, e.Text
	e.Progress = command.LocalProgress{}
	if e.Text == schedule { // the description does not tell the two apart
		e.Previous = ""
	}
}

func (e *Schedule) addRunner(s *table.Session) {
	e.Runners = slices.DeleteFunc(e.Runners, func(r command.CronRunner) bool { return r.Node == s.OpenedBy.Node })
	if len(e.Runners) >= command.MaxCronRunners {
		e.Runners = slices.Delete(e.Runners, 0, 1)
	}
	e.Runners = append(e.Runners, command.CronRunner{Node: s.OpenedBy.Node, Boot: s.OpenedBy.Boot})
}

// Rewind carries out CronRequest.Rewind.
func (e *Schedule) Rewind(wall int64) {
	if table.SubWall(max(e.Last, e.Since), wall) > command.CronRewindAfter {
		e.Rewound, e.Progress = e.Last, command.LocalProgress{}
		e.Last, e.Since = min(e.Last, wall), min(e.Since, wall)
	}
}

// DropExpired removes the ticks of a command that have expired, and sets the deadlines of the
// others. It returns the last tick that it removed, or 0.
func DropExpired(c *command.Cron, wall int64) (last int64) {
	if c.Expire == 0 {
		return 0
	}
	for len(c.Ticks) > 0 && uint64(wall)-c.Ticks[0] >= c.Expire {
		last, c.Ticks, c.Tasks = int64(c.Ticks[0]), c.Ticks[1:], c.Tasks[1:]
	}
	for i, tick := range c.Ticks {
		c.Tasks[i].Deadline = c.Expire - (uint64(wall) - tick)
	}
	return last
}

// restored returns what replaces the schedule e when a backup that has it as old is restored: the
// backup's progress under the present definition, which is the one that the nodes run.
func (e *Schedule) restored(old *Schedule) *Schedule {
	if e.Stamp() == 0 && old.Stamp() == 0 {
		return old
	}
	if !old.sameTiming(e.Text, e.Timing) {
		since := e.Since
		if since == 0 {
			since = e.Last
		}
		old.retime(e.Text, since)
	}
	e.Last, e.Since, e.Previous, e.Rewound = old.Last, old.Since, old.Previous, old.Rewound
	e.Ticked, e.Progress, e.runs = old.Ticked, old.Progress, old.runs
	return e
}
