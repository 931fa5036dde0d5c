// Package cronrunner carries out the commands that tick and control schedules. Package crontable keeps the
// schedules, and package tasktable the tasks that they submit.
package cronrunner

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/crontable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Queues is what schedules need of the task table.
type Queues interface {
	// Schedule returns nil if there is none.
	Schedule(queue, name string) *crontable.Schedule
	// RoomForSchedule returns the schedules of a queue, which it may create, or refuses a new schedule.
	RoomForSchedule(queue, name string) (*crontable.Queue, command.Result)

	// FreeExpiredKeys precedes the check of a submit.
	FreeExpiredKeys(a *table.Step, queue string, tasks []command.TaskSpec)
	// CheckSubmit returns the refusal of a submit, or OK.
	CheckSubmit(a *table.Step, c *command.Submit) command.Result
	// CheckTicks is CheckSubmit for ticks, whose refusal no caller would hear of.
	CheckTicks(a *table.Step, c *command.Submit) command.Result
	// EnqueueRuns submits the task of each tick, and records them as runs of the schedule.
	EnqueueRuns(a *table.Step, e *crontable.Schedule, ticks []uint64, c *command.Submit) command.SubmitAnswer
	// EndRejected ends the tasks that were dead on arrival.
	EndRejected(a *table.Step)
}

// Runner has no state of its own.
type Runner struct{ Queues Queues }
