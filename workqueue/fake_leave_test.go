package workqueue

import (
	"context"
	"fmt"
	"time"
)

// stopTime is the most that Drain keeps of its ctx for handlers to stop and be reported.
const stopTime = 10 * time.Second

// Drain stands in for the Leave of a node. It stops all workers: what was not started is handed back, running handlers are waited for as
// long as their [Workers].Drain allows, and claims are closed. If ctx has a deadline, handlers are
// told to stop half way to it at the latest, or 10 s before it if that is later. Drain returns when
// all that is done or ctx ends. Queues cannot be opened afterwards, and volatile tasks submitted on
// this node that are not finished go with it.
func (f *internals) Drain(ctx context.Context) error {
	e := engineIn(f)
	e.env.Sealed.Store(true)
	interrupt := ctx
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		interrupt, cancel = context.WithDeadline(ctx, deadline.Add(-min(time.Until(deadline)/2, stopTime)))
		defer cancel()
	}
	defer context.AfterFunc(interrupt, e.env.Interrupt)()
	e.env.BeginDrain()
	select {
	case <-e.env.HandlersDone():
	case <-ctx.Done():
		e.env.Interrupt()
		return fmt.Errorf("drain the queues of %s: handlers are still running: %w", e.env.Self, context.Cause(ctx))
	case <-e.env.Ctx.Done():
		return nil
	}
	if err := f.HandBack(ctx); err != nil {
		return fmt.Errorf("drain the queues of %s: %w", e.env.Self, err)
	}
	return nil
}
