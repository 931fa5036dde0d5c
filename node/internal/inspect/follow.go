package inspect

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/internal/seam/hidden"
	"github.com/clatter-go/clatter/workqueue"
)

// End is the end of a task or, without a Task, a gap; see [workqueue.End].
type End struct {
	Task   *Task  `json:"task,omitempty"`
	Missed int    `json:"missed,omitempty"`
	Cursor string `json:"cursor"`
}

// Follow passes the ends and gaps of [workqueue.Queue.Ends] to each, until that fails or ctx is done. It waits for a
// queue that does not exist yet.
func (in *Inspector) Follow(ctx context.Context, queue, cursor string, states []string, each func(End) error) error {
	return in.with(queue, func(q *workqueue.Queue[rawPayload]) error {
		for e, err := range q.Ends(ctx, cursor, states...) {
			end := End{Missed: e.Missed, Cursor: e.Cursor}
			if err == nil {
				m := hidden.Of(in.engine).StoredTask(&e)
				t := taskOf(queue, m)
				t.Payload, t.Result = ToJSON(m.Payload), ToJSON(m.Value)
				end.Task = &t
			} else if !errors.Is(err, workqueue.ErrGap) {
				return err
			}

			if err := each(end); err != nil {
				return err
			}
		}
		return nil
	})
}
