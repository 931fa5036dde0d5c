package inspect

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue"
)

// StoredSchedule has the arguments of [workqueue.Queue.PutCron].
type StoredSchedule struct {
	Queue, Name string
	Schedule    workqueue.Schedule
	CatchUp     workqueue.CatchUp
	Options     []workqueue.TaskOption

	Payload []byte // JSON
	Printed bool   // Payload is in the form of [ToJSON]
	Create  bool   // the queue may be new
}

// PutSchedule stores a schedule, or replaces the one of its name.
func (in *Inspector) PutSchedule(ctx context.Context, s *StoredSchedule) error {
	encode, with := encodePayload, in.withExisting
	if s.Printed {
		encode = encodePrinted
	}
	if s.Create {
		with = func(_ context.Context, queue string, f func(*workqueue.Queue[rawPayload]) error) error {
			return in.with(queue, f)
		}
	}

	payload, err := encode(s.Payload)
	if err != nil {
		return fmt.Errorf("put schedule %s of %s: %w", display.Quote(s.Name), display.Quote(s.Queue), err)
	}
	return with(ctx, s.Queue, func(q *workqueue.Queue[rawPayload]) error {
		return q.PutCron(ctx, s.Name, s.Schedule, payload, s.CatchUp, s.Options...)
	})
}
