package durable

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue/internal/taskid"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// Update changes a task that has no worker. It fills in the Queue and ID of c.
func (d *Queue) Update(ctx context.Context, id queuetype.TaskID, c *command.UpdateTask) error {
	n, ok := taskid.ParseDurable(id)
	if !ok {
		return queuetype.ErrNotFound
	}
	c.Queue, c.ID = d.Name, n
	return d.callOnTask(ctx, command.OpUpdateTask, c, func(t command.TaskResult) error {
		if t.State == command.StateRunning.Name() {
			return fmt.Errorf("%w on node %s", queuetype.ErrStarted, display.Name(t.Node))
		}
		return alreadyFinished(t)
	})
}
