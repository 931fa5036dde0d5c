package machine

import "github.com/clatter-go/clatter/internal/command"

// tickCrons carries out the command. Each schedule's ticks need memory as a submit without headroom does.
func (m *Machine) tickCrons(a *apply, c *command.TickCrons) command.Result {
	var nobody session
	var body []byte
	return m.tasks.TickCrons(&a.Step, c, func(submit *command.Submit) command.Result {
		body = a.Append(body[:0], submit)
		return m.admit(&nobody, &command.Cmd{Op: command.OpSubmit, Body: body})
	})
}

// NextCronDue returns the earliest wall time at which [Machine.DueCrons] has a schedule.
func (m *Machine) NextCronDue() (wall int64, some bool) { return m.tasks.Crons().NextDue() }

// DueCrons returns stored schedules that the leader is to look at, those that have waited longest first.
func (m *Machine) DueCrons(wall int64, most int) []command.DueCron {
	return m.tasks.Crons().Due(wall, most)
}

// CronsAhead returns stored schedules that are more than [command.CronRewindAfter] ahead of a wall time.
func (m *Machine) CronsAhead(wall int64, most int) []command.DueCron {
	return m.tasks.Crons().Ahead(wall, most)
}
