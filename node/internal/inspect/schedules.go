package inspect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// ScheduleRun is what became of a tick; see [workqueue.CronRun].
type ScheduleRun struct {
	Tick    time.Time `json:"tick"`
	Task    string    `json:"task,omitempty"`
	State   string    `json:"state"`
	Skipped int       `json:"skipped,omitempty"`
}

// ScheduleRuns returns the last runs of a schedule, the oldest first.
func (in *Inspector) ScheduleRuns(ctx context.Context, queue, name string) ([]ScheduleRun, error) {
	all := []ScheduleRun{}
	err := in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error {
		runs, err := q.CronRuns(ctx, name)
		for _, r := range runs {
			all = append(all, ScheduleRun{Tick: r.Tick.UTC(), Task: string(r.Task), State: r.State, Skipped: r.Skipped})
		}
		return err
	})
	return all, err
}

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
