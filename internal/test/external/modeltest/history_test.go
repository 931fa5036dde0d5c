package modeltest

import (
	"context"

	"github.com/clatter-go/clatter/workqueue"
)

// auditEnds checks that a follower gets each of the listed tasks that is done, discarded or dead, once.
func (m *model) auditEnds(ctx context.Context, q *queue, listed map[workqueue.TaskID]workqueue.TaskInfo) {
	const promise = "Ends yields each kept task once"

	awaited, seen := map[workqueue.TaskID]bool{}, map[workqueue.TaskID]bool{}
	for id, info := range listed {
		if !unfinished(info.State) && info.State != "cancelled" { // a cancelled handler may still run
			awaited[id] = true
		}
	}
	if len(awaited) == 0 || q.config.Retention != 0 {
		return
	}

	for end, err := range q.handles[0].Ends(ctx, "", "succeeded", "dead") {
		id := end.Task.ID
		m.check(err == nil && !seen[id], promise, nil, id, err, len(awaited))
		m.check(!awaited[id] || end.Task.State == listed[id].State, promise, nil, id, end.Task.State)
		seen[id] = true
		delete(awaited, id)
		if len(awaited) == 0 {
			return
		}
	}
}

// auditKeptPayload checks the payload of a task that is done. A worker behind the API does not set KeepPayloads.
func (m *model) auditKeptPayload(x *task, info workqueue.TaskInfo) {
	if info.State != "done" || x.tick || x.queue.volatile() {
		return
	}

	var payload int
	if err := info.Payload(&payload); err != nil {
		m.check(!x.queue.config.KeepPayloads || x.queue.has(viaAPI), "KeepPayloads", x, err)
	} else {
		m.check(x.queue.config.KeepPayloads && payload == x.payload, "KeepPayloads", x, payload)
	}
}

func (c *call) checkRuns() error {
	runs, err := c.handle.CronRuns(c.ctx, scheduleName)
	c.check(len(runs) <= 10, "a schedule keeps ten runs", nil, runs)
	for i, run := range runs {
		c.check(run.State != "" && run.Task != "", "each run has a task and a state", nil, run)
		c.check(i == 0 || run.Tick.After(runs[i-1].Tick), "runs are in the order of their ticks", nil, runs)
	}
	return err
}
