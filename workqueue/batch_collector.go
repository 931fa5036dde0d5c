package workqueue

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// collector forms the batches of one HandleBatch call. Each task occupies an ordinary worker, whose
// handler is join, so claims, middleware and draining need not know of batches.
type collector[T any] struct {
	Batch
	queue    *Queue[T]
	handler  BatchHandler[T]
	arrivals chan *member[T]
	slots    chan struct{}  // one element for each batch that fills or runs
	stopped  chan struct{}  // closed when no further batch may start
	gate     *executor.Gate // nil unless only one batch may run at a time
	work     sync.WaitGroup
}

// member is an attempt on its way through a batch.
type member[T any] struct {
	task    BatchTask[T]
	job     *executor.Job
	ctx     context.Context // of the attempt
	timeout time.Duration
	last    bool // a retry whose failure would make the task dead
	arrived time.Time
	taken   atomic.Bool   // by a batch, or back by its worker
	done    chan struct{} // closed when task.outcome is final
}

// join offers a task to the next batch and returns its outcome.
func (c *collector[T]) join(ctx context.Context, t *Task[T]) error {
	limits, failed := t.job.EffectiveLimits(&c.queue.executor.Options), int(t.job.Failed)
	m := &member[T]{
		task: BatchTask[T]{Task: t}, job: t.job, ctx: ctx, timeout: limits.Timeout, last: failed > 0 && failed+1 >= limits.Attempts,
		arrived: time.Now(), done: make(chan struct{}),
	}
	for arrivals := c.arrivals; ; arrivals = nil {
		select {
		case arrivals <- m:
			continue
		case <-m.done:
		case <-ctx.Done():
		case <-c.stopped:
		case <-c.gate.Shut(): // another node may be able to run the task
		}
		if m.taken.Swap(true) {
			<-m.done
			return m.task.outcome
		}
		if errors.Is(ctx.Err(), context.DeadlineExceeded) { // a middleware's deadline would pass again and again
			return context.Cause(ctx)
		}
		return errHandedBack
	}
}

// collect starts batches until served is closed.
func (c *collector[T]) collect(served <-chan struct{}) {
	var next *member[T]
	for {
		c.slots <- struct{}{}
		if next == nil {
			select {
			case next = <-c.arrivals:
			case <-served:
				return
			}
		}
		var batch []*member[T]
		batch, next = c.fill(next)
		select {
		case <-c.stopped:
			return
		default:
			c.work.Go(func() { c.run(batch) })
		}
	}
}

// fill returns the batch that begins with first, and the task that must begin the next one, if any.
// The tasks of a batch that hangs run alone, so that only the one at fault hangs again. So does a
// last retry, because the earlier failures may have been caused by other tasks.
func (c *collector[T]) fill(first *member[T]) (batch []*member[T], next *member[T]) {
	alone := func(m *member[T]) bool { return m.last || c.queue.executor.HungHandlers(m.task.ID) > 0 }
	if batch = append(batch, first); alone(first) {
		return batch, nil
	}
	due := time.After(c.Wait - time.Since(first.arrived))
	for len(batch) < c.Size {
		select {
		case next = <-c.arrivals: // tasks that are waiting join even a batch that is due
		default:
			select {
			case next = <-c.arrivals:
			case <-due:
				return batch, nil
			case <-c.stopped:
				return batch, nil
			}
		}
		if alone(next) {
			return batch, next
		}
		batch = append(batch, next)
	}
	return batch, nil
}

// run calls the handler, gives each task its outcome, and frees the batch's slot.
func (c *collector[T]) run(batch []*member[T]) {
	x := c.queue.executor
	free := sync.OnceFunc(func() { <-c.slots })
	defer free()
	batch = slices.DeleteFunc(batch, func(m *member[T]) bool { return m.ctx.Err() != nil || m.taken.Swap(true) })
	if len(batch) == 0 {
		return
	}
	ctx, timeout, cancel := batchContext(batch)
	defer cancel()
	var returned atomic.Bool
	defer returned.Store(true)
	defer context.AfterFunc(ctx, func() {
		time.AfterFunc(x.Options.Lease, func() {
			if !returned.Load() {
				c.hung(batch, context.Cause(ctx), free)
			}
		})
	})()

	tasks := make([]*BatchTask[T], len(batch))
	for i, m := range batch {
		tasks[i] = &m.task
		defer close(m.done)
		if timeout > 0 {
			defer x.WatchTimeout(ctx, m.job, timeout)()
		}
	}
	err := executor.ErrGoexit
	defer func() { // also after runtime.Goexit
		for _, m := range batch {
			if m.task.decided && !m.task.late {
				continue
			}
			if !m.task.decided {
				m.task.outcome = err
			}
			if m.task.outcome != nil && !x.Options.AtMostOnce && m.stoppedByOther(ctx, timeout) {
				m.task.outcome = errHandedBack
			}
		}
	}()
	err = c.queue.call(ctx, func(ctx context.Context, _ *Task[T]) error { return c.handler(ctx, tasks) }, tasks[0].Task)
}

// hung handles a batch that has not returned one Lease after cause ended its context. It gives up its
// slot, as its tasks give up their workers, unless it is the only one.
func (c *collector[T]) hung(batch []*member[T], cause error, free func()) {
	if c.gate == nil {
		free()
	}
	if errors.Is(cause, ErrTimeout) || errors.Is(cause, ErrDraining) { // WatchTimeout and Leave report these
		return
	}
	jobs := make([]*executor.Job, len(batch))
	for i, m := range batch {
		jobs[i] = m.job
	}
	c.queue.executor.BatchHung(jobs)
}

// stoppedByOther reports whether the context of the batch has ended because of another task.
func (m *member[T]) stoppedByOther(batch context.Context, timeout time.Duration) bool {
	if errors.Is(context.Cause(batch), ErrTimeout) {
		return m.timeout != timeout
	}
	return batch.Err() != nil && m.ctx.Err() == nil
}

// batchContext returns the context that [BatchHandler] describes, with the values of the first task's.
// It also sets the context of each task. A timeout of 0 is none.
func batchContext[T any](batch []*member[T]) (_ context.Context, timeout time.Duration, release func()) {
	for _, m := range batch {
		if m.timeout > 0 && (timeout == 0 || m.timeout < timeout) {
			timeout = m.timeout
		}
	}
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(batch[0].ctx))
	release = func() { cancel(nil) }
	if timeout > 0 {
		limited, stop := context.WithTimeoutCause(ctx, timeout, ErrTimeout)
		ctx, release = limited, func() { stop(); cancel(nil) }
	}
	var cancelled atomic.Int64
	ends := make([]context.CancelCauseFunc, len(batch))
	for i, m := range batch {
		m.task.ctx, ends[i] = context.WithCancelCause(m.ctx)
		m.task.batch = ctx
		context.AfterFunc(m.ctx, func() {
			if cause := context.Cause(m.ctx); !errors.Is(cause, ErrCancelled) || cancelled.Add(1) == int64(len(batch)) {
				cancel(cause)
			}
		})
	}
	context.AfterFunc(ctx, func() {
		for _, end := range ends {
			end(context.Cause(ctx))
		}
	})
	return ctx, timeout, release
}
