package workqueue

import (
	"context"

	"github.com/clatter-go/clatter/workqueue/internal/durable"
)

// PutCron stores a schedule in the cluster, or replaces the one of that name. The leader then submits one task with
// payload at each tick, until [Queue.RemoveCron]. No process has to register it again or keep running, so it suits
// schedules that users create at run time. The task's Submitted is its tick. Submit hooks do not run for it.
//
// s must come from [Every], or from package cron with a named zone, and the encoded payload may have 64 KiB. opts and
// c are as for [Queue.Cron]. Anything else is an [*InvalidError].
//
// The first tick is the first one after the schedule was created. A later call with the same timing keeps the next
// tick and any missed ones, and every call keeps a pause and the runs, so it is safe to repeat. The latest of Cron and
// PutCron owns a name: after PutCron, the nodes that have called Cron stop running it.
//
// While the queue, the task's [FairKey] or the cluster is full, the schedule's ticks count as missed, and the leader
// tries again at least every 30 s. PutCron itself returns [ErrFull] at the limits "schedules" and "memory_bytes".
// It needs a durable queue.
func (q *Queue[T]) PutCron(ctx context.Context, name string, s Schedule, payload T, c CatchUp, opts ...TaskOption) error {
	return q.core.putCron(ctx, name, s, c, opts, func() (spec, error) { return q.spec(payload, nil, opts) })
}

//go:noinline // or its closure is compiled again for each payload type
func (q *queue) putCron(ctx context.Context, name string, s Schedule, c CatchUp, opts []TaskOption, encode func() (spec, error)) error {
	return q.onCron("put cron", name, func(d *durable.Queue) error {
		if _, err := q.checkCron(name, s, false, c, opts); err != nil {
			return err
		}
		task, err := encode()
		if err != nil {
			return err
		}
		return d.PutCron(ctx, name, s, c, &task.Spec)
	})
}
