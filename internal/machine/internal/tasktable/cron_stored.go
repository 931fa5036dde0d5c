package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/crontable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Crons returns the schedules of all queues.
func (t *Table) Crons() *crontable.Table { return &t.crons }

func (t *Table) putCron(a *table.Step, c *command.PutCron) command.Result {
	if why := c.Problem(); why != "" {
		return table.Invalid(why)
	}
	r := t.makeRoomForCron(c.Queue, c.Name)
	if r.Code == command.OK {
		t.queues[c.Queue].crons.Put(a, c)
	}
	return r
}

// putCronGrowth estimates the memory that a PutCron would add.
func (t *Table) putCronGrowth(c *command.PutCron) uint64 {
	more := crontable.RecordMemory + crontable.StoredMemory(c.Name, c.Schedule, &c.Task)
	if e := t.cron(c.Queue, c.Name); e != nil {
		return more - min(more, e.Memory())
	}
	if t.queues[c.Queue] == nil {
		more += queueMemory
	}
	return more
}

// backdate makes a tick the submit time of its new task. A task that is late has still been ready only since now.
func (x *task) backdate(a *table.Step, tick int64) {
	x.submitted = tick
	if x.place == command.StateReady && table.SubWall(a.Wall, tick) > second {
		x.markReady(a)
	}
}

// removeKeySchedules removes up to most stored schedules whose task has a fair key, with their runs.
func (t *Table) removeKeySchedules(_ *table.Step, q *queue, key string, most int) (left bool) {
	return q.crons.RemoveKey(key, most)
}

// listStoredCrons answers QueryStoredCrons.
func (t *Table) listStoredCrons(q *command.Query, wall int64) command.Result {
	var page command.CronList
	if queue := t.queues[q.Name]; queue != nil {
		page = queue.crons.Stored(q, wall, t.stateOfTask)
	}
	return command.Result{Body: command.Encode(&page)}
}
