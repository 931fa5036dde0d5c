package workqueue

import (
	"context"
	"reflect"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// run makes a typed handler one that runs jobs. If timed is false, h applies the Timeout itself.
func (q *Queue[T]) run(h Handler[T], timed bool) func(ctx context.Context, j *executor.Job) *executor.Outcome {
	return func(ctx context.Context, j *executor.Job) *executor.Outcome {
		var t *Task[T]
		if timeout := j.EffectiveLimits(&q.executor.Options).Timeout; timed && timeout > 0 {
			both := new(struct { // in one allocation
				task Task[T]
				ctx  executor.Timed
			})
			both.ctx.Start(ctx, q.executor, j, timeout)
			defer both.ctx.Stop()
			t, ctx = &both.task, &both.ctx
		} else {
			t = new(Task[T])
		}
		q.describe(t, j)
		returned := false
		var observed executor.Observation
		defer func() {
			// runtime.Goexit is what t.FailNow of a test and some libraries do. It costs the task an attempt
			// and the queue nothing: see worker.ended in package executor.
			if !returned {
				observed.End(executor.ErrGoexit)
				q.executor.Source.End(j, q.executor.Fail(ctx, j, t.checkpoint, executor.ErrGoexit))
			}
		}()
		if err := q.decodePayload(j.Payload, &t.Payload); err != nil {
			v := q.executor.DeclineInPool(ctx, reflect.TypeFor[T](), j, err)
			returned = true
			return v
		}
		own, err := observed.Begin(ctx, q.executor, j)
		if err == nil {
			err = q.call(own, h, t)
		}
		observed.End(err)
		v := executor.Succeeded
		switch {
		case err != nil:
			v = new(q.executor.Fail(ctx, j, t.checkpoint, err)) // its Error method may end the goroutine, too
		case t.result != nil:
			v = &executor.Outcome{End: executor.Done, Result: t.result}
		}
		returned = true
		return v
	}
}

func (q *Queue[T]) newTask(j *executor.Job) *Task[T] { return q.describe(new(Task[T]), j) }

// describe fills a new task from its job, all but the payload.
func (q *Queue[T]) describe(t *Task[T], j *executor.Job) *Task[T] {
	t.ID, t.Attempt, t.OrderKey, t.Stolen = j.ID, int(j.Attempt), j.OrderKey, j.Owner.Stolen()
	t.Submitted, t.job, t.checkpoint = time.Unix(0, j.Submitted), j, j.Checkpoint
	t.LastAttempt = j.LastAttempt(&q.executor.Options)
	if q.cfg.Mode == Durable {
		t.Claim = lock.Token(j.Claim)
	}
	return t
}

// call turns a panic into an error: it must not harm the host.
func (q *Queue[T]) call(ctx context.Context, h Handler[T], t *Task[T]) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = q.executor.Panicked(t.job, p)
		}
	}()
	return h(ctx, t)
}
