package durable

import (
	"context"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/timing"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// PutCron stores a schedule with the task that each of its ticks submits.
func (d *Queue) PutCron(ctx context.Context, name string, s queuetype.Schedule, c queuetype.CatchUp, task *executor.Spec) error {
	if len(task.Payload) > command.MaxStoredPayload {
		return check.TooLarge("the payload of a stored schedule", len(task.Payload), command.MaxStoredPayload)
	}
	put := &command.PutCron{Queue: d.Name, Name: name, Schedule: sane{s}.String(), Timing: definition(sane{s}, c, task).Timing}
	put.Task, put.CatchUp, put.Expire = ledgerTask(task, time.Now()), command.CatchUp(c), uint64(task.Expiry)
	put.Task.Deadline = 0 // Expire counts from each tick

	// The leader has only the description, and its own idea of the zone Local.
	rebuilt := timing.Described(put.Schedule)
	if rebuilt == nil || strings.HasSuffix(put.Schedule, " Local") || definition(sane{rebuilt}, c, task).Timing != put.Timing {
		return check.Invalid("Schedule", "%s cannot be stored: use Every, or package cron with a named zone such as Europe/Berlin, "+
			"or register it with Cron", display.Quote(put.Schedule))
	}

	if err := d.settings(ctx); err != nil {
		return err
	}
	return d.call(ctx, command.OpPutCron, put, refused)
}
