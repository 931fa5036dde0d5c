package durable

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/workqueue/internal/taskid"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// CloseGroup lets the group of a final task end.
func (d *Queue) CloseGroup(ctx context.Context, id queuetype.TaskID) error {
	n, ok := taskid.ParseDurable(id)
	if !ok {
		return queuetype.ErrNotFound
	}
	return d.call(ctx, command.OpCloseGroup, &command.CloseGroup{Queue: d.Name, ID: n}, func(res command.Result) error {
		var t command.TaskResult
		if res.Code == command.Conflict && command.Decode(res.Body, &t) == nil {
			return fmt.Errorf("%w: its final task is %s: %s", queuetype.ErrGroupEnded, t.State, display.Text(t.Err))
		}
		return refused(res)
	})
}

// supportsGroupFilter refuses a filter that an older cluster would apply to all tasks.
func (d *Queue) supportsGroupFilter(ctx context.Context, f *command.TaskFilter) error {
	if f.Group == 0 && !f.Groups {
		return nil
	}
	return d.engine.RequireVersion(ctx, version.Third)
}
