package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// taskScratch holds the lists of the most frequent commands, so that each command does not allocate
// its own. It is not part of the state.
type taskScratch struct {
	submit command.Submit
	finish command.Finish
}

// execute decodes the body of a command from in, and carries it out for an open session.
func (t *tasks) execute(a *applyStep, s *sessionCore, op command.Op, in *codec.Coder) command.Result {
	switch op {
	case command.OpQueue:
		return with(in, func(c *command.Declaration) command.Result { return t.set(a, s, c) })
	case command.OpSubmit:
		c := &t.scratch.submit
		return withScratch(in, c, &c.Tasks, func() command.Result { return t.submit(a, s, c) })
	case command.OpWant:
		return with(in, func(c *command.Want) command.Result { return t.wish(a, s, c) })
	case command.OpFinish:
		c := &t.scratch.finish
		return withScratch(in, c, &c.Ends, func() command.Result { return t.finish(a, s, c) })
	case command.OpCancelTask:
		return with(in, func(c *command.CancelTask) command.Result { return t.cancel(a, s, c) })
	case command.OpRunNow:
		return with(in, func(c *command.RunNow) command.Result { return t.runNow(a, c) })
	case command.OpPause:
		return with(in, t.pause)
	case command.OpDeleteQueue:
		return with(in, func(c *command.DeleteQueue) command.Result { return t.deleteQueue(a, c) })
	case command.OpSweep:
		return with(in, func(c *command.Sweep) command.Result { return t.sweep(a, c) })
	case command.OpCron:
		return with(in, func(c *command.Cron) command.Result { return t.tick(a, s, c) })
	}
	return command.Result{Code: command.Unknown}
}

// read answers a query about tasks, queues or schedules, as of a cluster time and a wall time.
func (t *tasks) read(q *command.Query, clock uint64, wall int64) command.Result {
	switch q.Kind {
	case command.QueryQueues:
		return t.listQueues(q, t.moment(clock, wall))
	case command.QuerySchedule:
		return t.querySchedule(q, wall)
	default:
		return t.query(q, t.moment(clock, wall))
	}
}
