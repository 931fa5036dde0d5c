package inspect

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/deathlog"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/workqueue"
)

// The actions are those of [workqueue.Queue], except that a missing queue is [workqueue.ErrNoQueue].

func (in *Inspector) withExisting(ctx context.Context, queue string, f func(*workqueue.Queue[rawPayload]) error) error {
	return in.with(queue, func(q *workqueue.Queue[rawPayload]) error {
		if err := in.exists(ctx, queue); err != nil {
			return err
		}
		return f(q)
	})
}

// Submit submits a payload given as JSON. Only with create may the queue be new.
// With [workqueue.ErrDuplicate] the ID is that of the earlier task.
func (in *Inspector) Submit(ctx context.Context, queue string, payload []byte, create bool, opts ...workqueue.TaskOption) (string, error) {
	encoded, err := encodePayload(payload)
	if err != nil {
		return "", fmt.Errorf("submit to %s: %w", display.Quote(queue), err)
	}
	return in.submit(ctx, queue, encoded, create, opts)
}

// SubmitPrinted is [Inspector.Submit] for a payload in the form of [ToJSON].
func (in *Inspector) SubmitPrinted(ctx context.Context, queue string, payload []byte, create bool, opts ...workqueue.TaskOption) (string, error) {
	payload, err := encodePrinted(payload)
	if err != nil {
		return "", fmt.Errorf("submit to %s: %w", display.Quote(queue), err)
	}
	return in.submit(ctx, queue, payload, create, opts)
}

func (in *Inspector) submit(ctx context.Context, queue string, encoded []byte, create bool, opts []workqueue.TaskOption) (_ string, err error) {
	var id workqueue.TaskID
	submit := func(q *workqueue.Queue[rawPayload]) (err error) {
		id, err = q.Submit(ctx, encoded, opts...)
		return err
	}
	if create {
		err = in.with(queue, submit)
	} else {
		err = in.withExisting(ctx, queue, submit)
	}
	return string(id), err
}

// RunNow ends the delay or backoff of a task.
func (in *Inspector) RunNow(ctx context.Context, queue, id string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.RunNow(ctx, workqueue.TaskID(id)) })
}

// Cancel ends an unfinished task.
func (in *Inspector) Cancel(ctx context.Context, queue, id, reason string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.Cancel(ctx, workqueue.TaskID(id), reason) })
}

// Redrive runs dead tasks again and returns how many, also with an error.
func (in *Inspector) Redrive(ctx context.Context, queue string, f workqueue.Filter) (n int, err error) {
	if err := CheckRedrive(queue); err != nil {
		return 0, err
	}
	err = in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) (err error) {
		n, err = q.Redrive(ctx, f)
		return err
	})
	return n, err
}

// Purge removes tasks, by default dead ones, and returns how many, also with an error.
func (in *Inspector) Purge(ctx context.Context, queue string, f workqueue.Filter) (n int, err error) {
	err = in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) (err error) {
		n, err = q.Purge(ctx, orAll(f, "dead"))
		return err
	})
	return n, err
}

// orAll gives states to a filter without any condition. An operator has confirmed it.
func orAll(f workqueue.Filter, states ...string) workqueue.Filter {
	if reflect.DeepEqual(f, workqueue.Filter{Limit: f.Limit, Newest: f.Newest, PastWindow: f.PastWindow}) {
		f.States = states
	}
	return f
}

// CancelAll cancels unfinished tasks and returns how many, also with an error.
func (in *Inspector) CancelAll(ctx context.Context, queue string, f workqueue.Filter, reason string) (n int, err error) {
	err = in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) (err error) {
		n, err = q.CancelAll(ctx, orAll(f, "ready", "scheduled", "retry", "waiting", "running"), reason)
		return err
	})
	return n, err
}

// RunAllNow ends the delay or backoff of tasks and returns how many, also with an error.
func (in *Inspector) RunAllNow(ctx context.Context, queue string, f workqueue.Filter) (n int, err error) {
	err = in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) (err error) {
		n, err = q.RunAllNow(ctx, f)
		return err
	})
	return n, err
}

// StaysDead says why Redrive may skip a dead task that is named by its ID.
const StaysDead = "a predecessor has not succeeded (redrive that first), or another task has the unique key"

// CheckRedrive refuses a redrive in a saga's queue, where it would continue no run.
func CheckRedrive(queue string) error {
	if advice, ok := deathlog.SagaAdvice(queue); ok {
		return invalid("queue %s belongs to a saga, and the task of a stuck run would only die again; %s", display.Quote(queue), advice)
	}
	return nil
}

// Pause keeps the tasks of a queue from starting.
func (in *Inspector) Pause(ctx context.Context, queue string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.Pause(ctx) })
}

// Resume ends a pause.
func (in *Inspector) Resume(ctx context.Context, queue string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.Resume(ctx) })
}

// Delete removes a queue; see [workqueue.DeleteOptions] for force.
func (in *Inspector) Delete(ctx context.Context, queue string, force bool) error {
	return in.with(queue, func(q *workqueue.Queue[rawPayload]) error {
		return q.Delete(ctx, workqueue.DeleteOptions{Force: force})
	})
}

// ErrNoSchedule reports that a queue has no schedule of that name.
var ErrNoSchedule = workqueue.ErrNoSchedule

// RemoveSchedule ends a schedule in the whole cluster.
func (in *Inspector) RemoveSchedule(ctx context.Context, queue, name string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error {
		if _, err := in.Schedule(ctx, queue, name); err != nil {
			return fmt.Errorf("remove schedule %s of %s: %w", display.Quote(name), display.Quote(queue), err)
		}
		return q.RemoveCron(ctx, name)
	})
}

// Wait returns a task when it has finished.
func (in *Inspector) Wait(ctx context.Context, queue, id string) (Task, error) {
	var r workqueue.Result
	err := in.with(queue, func(q *workqueue.Queue[rawPayload]) (err error) {
		r, err = q.Wait(ctx, workqueue.TaskID(id))
		return err
	})
	if err != nil {
		return Task{}, err
	}
	t, err := in.Task(ctx, queue, id)
	if errors.Is(err, workqueue.ErrNotFound) { // a short retention has passed
		return Task{ID: id, Queue: queue, State: r.State, Attempts: r.Attempts, Node: r.Node, Err: r.Err, Result: ToJSON(wire.TrimConverted(r.Value))}, nil
	}
	return t, err
}
