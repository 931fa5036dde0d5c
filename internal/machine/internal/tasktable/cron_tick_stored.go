package tasktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/crontable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// TickCrons carries out the command. admit refuses a submit for which the state has no memory.
func (t *Table) TickCrons(a *table.Step, c *command.TickCrons, admit func(*command.Submit) command.Result) command.Result {
	var answer command.TickRefusals
	for i := range c.Crons {
		part := &c.Crons[i]
		r := t.tickStored(a, part, admit)
		sameQueue := func(earlier command.TickRefusal) bool { return earlier.Queue == part.Queue }
		if r.Code == command.Full && !slices.ContainsFunc(answer.Refusals, sameQueue) {
			answer.Refusals = append(answer.Refusals, command.TickRefusal{Queue: part.Queue, Name: part.Name, Result: r})
		}
		t.endRejected(a) // the next part must find them ended
	}
	return command.Result{Body: a.Encode(&answer, 1)}
}

// tickStored submits the ticks of one stored schedule, or as many of the first as there is room for.
func (t *Table) tickStored(a *table.Step, part *command.CronTicks, admit func(*command.Submit) command.Result) (r command.Result) {
	e := t.cron(part.Queue, part.Name)
	template := e.Template()
	if template == nil || e.Paused || e.Stamp() != part.Stamp || e.Last != part.Last || len(part.Ticks) > command.MaxTicks {
		return command.Result{Code: command.Conflict}
	}

	e.Changing()
	switch {
	case part.Rewind && !e.Ahead(a.Wall):
		return command.Result{Code: command.Conflict}
	case part.Rewind:
		e.Rewind(a.Wall)
		e.Next = a.Wall
	case part.Unreadable:
		r.Code = command.Invalid
	case len(part.Ticks) == 0:
		e.Next = part.Next
		e.Expect(part.Following)
	default:
		r = t.submitStored(a, e, part, admit)
	}
	e.Checked(a.Wall, r.Code != command.OK)
	return r
}

func (t *Table) submitStored(a *table.Step, e *crontable.Schedule, part *command.CronTicks, admit func(*command.Submit) command.Result) command.Result {
	tasks := slices.Repeat([]command.TaskSpec{e.Template().Task}, len(part.Ticks))
	r := admit(&command.Submit{Queue: part.Queue, Tasks: tasks})
	for r.Code != command.OK && len(tasks) > 1 {
		tasks = tasks[:len(tasks)/2]
		r = admit(&command.Submit{Queue: part.Queue, Tasks: tasks})
	}
	if r.Code != command.OK {
		return r
	}

	c := &command.Cron{Queue: part.Queue, Name: part.Name, Ticks: part.Ticks[:len(tasks)], Tasks: tasks, Next: part.Next, Expire: e.Template().Expire}
	c.Locals, c.Following = part.Locals[:min(len(tasks), len(part.Locals))], part.From(part.Ticks, len(tasks))
	if why := c.Problem(); why != "" {
		return table.Invalid(why)
	}
	r = t.submitTicks(a, e, c)
	if i := slices.IndexFunc(part.Ticks, func(tick uint64) bool { return int64(tick) > e.Last }); r.Code == command.OK && i >= 0 {
		e.Next = int64(part.Ticks[i])
	}
	return r
}
