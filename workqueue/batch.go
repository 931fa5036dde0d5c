package workqueue

import (
	"cmp"
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/duration"
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// Batch says how [Queue.HandleBatch] groups tasks.
type Batch struct {
	Size int           // most tasks in one call; default 100
	Wait time.Duration // longest time that a task waits on this node for its batch to fill; default 100 ms
}

// BatchHandler runs one attempt of each task; there is at least one. Its error, or its panic, applies
// as that of a [Handler] does to every task that has no outcome from [BatchTask.SetOutcome]. A task's
// last retry is a batch of one, so with MaxAttempts above 1 a bad task does not use up all attempts of others.
//
// ctx ends after the shortest [Timeout] among the tasks, counted from the call. It also ends when a
// claim is lost, when all tasks are cancelled, and when the workers must stop. A task that fails after
// ctx has ended because of another task is retried at once, and the attempt does not count.
type BatchHandler[T any] func(ctx context.Context, tasks []*BatchTask[T]) error

// BatchTask is a task in a batch. It is valid while its handler runs.
type BatchTask[T any] struct {
	*Task[T]
	ctx, batch context.Context
	outcome    error
	decided    bool // SetOutcome was called
	late       bool // after batch had ended
}

// SetOutcome decides what becomes of this task when the handler returns, as if a [Handler] had returned
// err for it: nil is done. The last call counts.
func (t *BatchTask[T]) SetOutcome(err error) {
	t.outcome, t.decided, t.late = err, true, t.batch != nil && t.batch.Err() != nil
}

// Context ends when the batch's context does, or when this task is cancelled. It has the values that
// hooks and middleware have added for this task.
func (t *BatchTask[T]) Context() context.Context { return t.ctx }

// HandleBatch is [Queue.Handle] for a handler that takes several tasks at once. A batch starts when it
// has b.Size tasks or its first task has waited for b.Wait. w.N batches run at a time; the default
// is 1, and w.N times b.Size is at most 65 536. If it is set to 1, no batch starts while another hangs; see [Workers].
//
// Attempts, results, middleware, hooks, metrics, Concurrency and Rate all apply to single tasks. A task
// counts as running while it waits for its batch. When ctx ends or the node leaves, such tasks are
// handed back, and running batches have w.Drain to finish.
func (q *Queue[T]) HandleBatch(ctx context.Context, h BatchHandler[T], b Batch, w Workers) error {
	def(&b.Size, 100)
	def(&b.Wait, 100*time.Millisecond)
	serial := w.N == 1
	def(&w.N, 1)
	w = w.withDefaults()
	if err := cmp.Or(q.engine.checkWorker(), w.check(), b.check(w.N)); err != nil {
		return q.failed("handle", err)
	}
	if h == nil {
		return q.failed("handle", check.Invalid("the BatchHandler", "is nil"))
	}
	q.engine.env.Hooks.WarnIfShortButNotNone("Batch.Wait", b.Wait)
	c := &collector[T]{
		Batch: b, queue: q, handler: h,
		arrivals: make(chan *member[T]), slots: make(chan struct{}, w.N), stopped: make(chan struct{}),
	}
	if serial {
		c.gate = executor.NewGate()
	}
	served := make(chan struct{})
	defer c.work.Wait()
	defer close(served)
	c.work.Go(func() { c.collect(served) })
	return q.serve(ctx, c.join, w.Use, executor.PoolOptions{N: w.N * b.Size, Drain: w.Drain, Batch: true, Stopped: c.stopped, Serial: serial, Gate: c.gate})
}

func (b Batch) check(workers int) error {
	switch most := maxWorkers / max(workers, 1); {
	case b.Size < 1 || b.Size > most:
		return check.Invalid("Batch.Size", "is %d, and must be 1 to %d if Workers.N is %d", b.Size, most, workers)
	case b.Wait < 0:
		return check.Invalid("Batch.Wait", "is negative")
	}
	return check.Unit("Batch.Wait", duration.SettingOrNone(b.Wait))
}
