package tasktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/crontable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// tickCron carries out a Cron command. At cluster version 1 its CronRequest is zero.
func (t *Table) tickCron(a *table.Step, s *table.Session, c *command.Cron) command.Result {
	if why := c.Problem(); why != "" {
		return table.Invalid(why)
	}
	e := t.cron(c.Queue, c.Name)
	switch {
	case c.Remove && e != nil:
		e.Remove()
		return command.Result{}
	case c.Remove:
		return command.Result{}
	case c.New && len(c.Ticks) == 0:
		if r := t.makeRoomForCron(c.Queue, c.Name); r.Code != command.OK {
			return r
		}
		return cronAnswer(a, t.queues[c.Queue].crons.Register(a, s, c), command.OK, nil)
	case e == nil || e.Template() != nil: // removed or stored: whoever still runs it is to stop
		return command.Result{Code: command.NotFound}
	}

	e.Changing()
	switch {
	case len(c.Ticks) == 0 && !c.Resume && !c.Rewind:
	case c.Seen != e.Rev:
		return cronAnswer(a, e, command.Conflict, nil)
	case c.Resume:
		e.Resume(a, s, c)
	case c.Rewind:
		e.Rewind(a.Wall)
	case c.Manual:
		return t.submitManual(a, e, c)
	case e.Paused:
		return cronAnswer(a, e, command.Conflict, nil)
	default:
		return t.submitTicks(a, e, c)
	}
	if c.CronDefinition == e.CronDefinition {
		e.Next = c.Next
		e.Expect(c.Following)
	}
	return cronAnswer(a, e, command.OK, nil)
}

func cronAnswer(a *table.Step, e *crontable.Schedule, code command.Code, ids []command.TaskID) command.Result {
	answer := e.Answer(a.Wall)
	answer.IDs = ids
	return command.Result{Code: code, Body: a.Encode(answer, 128)}
}

// submitTicks submits the tasks of a schedule, or the first of them if there is no room for all.
func (t *Table) submitTicks(a *table.Step, e *crontable.Schedule, c *command.Cron) command.Result {
	if first, last := int64(c.Ticks[0]), int64(c.Ticks[len(c.Ticks)-1]); first <= e.Last || last > a.Wall || e.Repeats(&c.LocalTicks) {
		return cronAnswer(a, e, command.Conflict, nil)
	}
	sent := c.Ticks
	if expired := crontable.DropExpired(c, a.Wall); len(c.Ticks) == 0 {
		e.Last, e.Next = expired, c.Next
		e.Advance(sent, &c.LocalTicks)
		return cronAnswer(a, e, command.OK, nil)
	}
	t.FreeExpiredKeys(a, c.Queue, c.Tasks)
	submit := &command.Submit{Queue: c.Queue, Tasks: c.Tasks}
	r := t.checkSubmit(a, submit, true)
	// Who has missed more ticks than the queue may hold would never get them in at once.
	for r.Code == command.Full && len(submit.Tasks) > 1 {
		submit.Tasks = submit.Tasks[:len(submit.Tasks)/2]
		r = t.checkSubmit(a, submit, true)
	}
	if r.Code != command.OK {
		return r
	}
	e.Last = int64(c.Ticks[len(submit.Tasks)-1])
	e.Advance(sent, &c.LocalTicks)
	done := t.enqueueRuns(a, e, c.Ticks, submit)
	if a.ClusterVersion >= version.Third {
		e.Next = c.Next
		for i := range done.IDs {
			_, duplicate := slices.BinarySearch(done.Duplicates, uint64(i))
			if !duplicate || a.ClusterVersion < version.Seventh { // earlier versions also count a tick that made no task
				e.Ticked = int64(c.Ticks[i])
			}
		}
	}
	return cronAnswer(a, e, command.OK, done.IDs)
}
