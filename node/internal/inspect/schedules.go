package inspect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// PauseSchedule stops the ticks of a schedule.
func (in *Inspector) PauseSchedule(ctx context.Context, queue, name string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.PauseCron(ctx, name) })
}

// ResumeSchedule continues a schedule with its next tick.
func (in *Inspector) ResumeSchedule(ctx context.Context, queue, name string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.ResumeCron(ctx, name) })
}

// RunSchedule submits one extra task of a schedule and returns its ID.
func (in *Inspector) RunSchedule(ctx context.Context, queue, name string) (string, error) {
	var id workqueue.TaskID
	err := in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) (err error) {
		if id, err = q.RunCron(ctx, name); errors.Is(err, workqueue.ErrDuplicate) {
			err = fmt.Errorf("%w: task %s still has the schedule's unique key", err, id)
		}
		return err
	})
	return string(id), err
}

// Reschedule moves the next attempt of a task.
func (in *Inspector) Reschedule(ctx context.Context, queue, id string, at time.Time) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.Reschedule(ctx, workqueue.TaskID(id), at) })
}
