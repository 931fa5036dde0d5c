package workqueue

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/machine"
)

var (
	// ErrNoQueue reports that the cluster has no durable queue of that name.
	ErrNoQueue = errors.New("no such queue")
	// ErrInUse reports that a queue was not deleted; the text says what it still has.
	ErrInUse = errors.New("queue is in use")
)

// DeleteOptions are the options of [Queue.Delete].
type DeleteOptions struct {
	// Force also deletes a queue that has unfinished tasks, dead tasks or schedules. Unfinished
	// tasks are cancelled, so tasks of other queues that wait for them are dead.
	Force bool
}

// Delete removes a durable queue from the cluster, with its finished tasks, unique keys, counts,
// settings and pause. It needs cluster version 2.
//
// It returns [ErrInUse] while any node works at the queue, even with Force: end the Handle calls
// and reservations first. Without Force it also does so while the queue has unfinished tasks, dead
// tasks or schedules. It returns [ErrNoQueue] if there is no such queue.
//
// Handles stay usable: the next Submit, Handle or Cron on any node creates an empty queue, whose
// task IDs and claims are higher than all earlier ones. A large queue is deleted in several steps,
// so after an error some tasks may be gone; call Delete again to finish.
func (q *Queue[T]) Delete(ctx context.Context, opts DeleteOptions) error {
	d, err := q.durable("delete")
	if err != nil {
		return err
	}
	if err := d.deleteQueue(ctx, opts.Force); err != nil {
		return q.failed("delete", err)
	}
	return nil
}

// deleteQueue removes the queue from the cluster, with force also if it has tasks or schedules.
func (d *durable) deleteQueue(ctx context.Context, force bool) error {
	if err := d.engine.requireSecond(ctx); err != nil {
		return err
	}
	if err := d.delete(ctx, &machine.DeleteQueue{Queue: d.queue, Force: force}, false); err != nil {
		return err
	}
	d.redeclare() // the cluster says so too, but the next Submit may come first
	return nil
}

// delete sends the command until the queue is gone. begun says that an earlier one may have been
// applied, so that a missing queue is a success.
func (d *durable) delete(ctx context.Context, c *machine.DeleteQueue, begun bool) error {
	for ; ; begun = true {
		res, err := d.engine.ledger.Do(ctx, machine.OpDeleteQueue, c)
		if left, err := d.deleted(ctx, c, begun, res, err); left == 0 || err != nil {
			return err
		}
	}
}

// deleted interprets the outcome of one command, and returns how many tasks are left.
func (d *durable) deleted(ctx context.Context, c *machine.DeleteQueue, begun bool, res machine.Result, err error) (left uint64, _ error) {
	if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
		// Asking for that command, rather than sending another, cannot delete a later queue of the name.
		return 0, consensus.NewUnknownError(u.Unwrap(), func(ctx context.Context) (any, error) {
			res, err := consensus.Retry[machine.Result](ctx, u)
			if left, err := d.deleted(ctx, c, begun, res, err); left == 0 || err != nil {
				return nil, err
			}
			return nil, d.delete(ctx, c, true)
		})
	}
	switch {
	case begun && errors.Is(err, consensus.ErrNoQuorum):
		return 0, consensus.NewUnknownError(context.Cause(ctx), func(ctx context.Context) (any, error) { return nil, d.delete(ctx, c, true) })
	case err != nil:
		return 0, err
	case res.Code == machine.NotFound && begun:
		return 0, nil
	case res.Code == machine.NotFound:
		return 0, ErrNoQueue
	case res.Code == machine.Conflict:
		return 0, inUse(res.Body)
	}
	return res.N, refused(res)
}

func inUse(body []byte) error {
	var use machine.QueueUse
	if err := machine.Decode(body, &use); err != nil {
		return fmt.Errorf("%w: %w", ErrInUse, err)
	}
	var has []string
	for _, part := range []struct {
		what string
		n    uint64
	}{{"nodes that work at it", use.Workers}, {"unfinished tasks", use.Unfinished}, {"dead tasks", use.Dead}, {"schedules", use.Schedules}} {
		if part.n > 0 {
			has = append(has, fmt.Sprintf("%s: %d", part.what, part.n))
		}
	}
	next := "remove them, or set DeleteOptions.Force"
	if use.Workers > 0 {
		next = "stop its workers first"
	}
	return fmt.Errorf("%w (%s): %s", ErrInUse, strings.Join(has, ", "), next)
}

// warnNoQueue logs an operator call on a name that is no queue. Such a call is not an error,
// because a program may make it before the first task is submitted.
func (d *durable) warnNoQueue(call string) {
	d.engine.log.Warn("workqueue: no queue of this name exists in the cluster, and the call did not create one; check the name",
		"queue", d.queue, "call", call)
}
