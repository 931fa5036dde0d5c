package matrix

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// The steps of most rows are too short to meet more than one fault. The tasks in this file live
// through all of them. Each function that starts some returns the check for the end.

const workersPerNode = 4

// A dependency is a server whose client takes no context, like that of net/smtp.
type dependency struct{ stalledUntil atomic.Int64 }

func (s *dependency) stall(d time.Duration) {
	s.stalledUntil.Store(time.Now().Add(d).UnixNano())
	elapse(d)
}

func (s *dependency) call() error {
	if wait := time.Until(time.Unix(0, s.stalledUntil.Load())); wait > 0 {
		elapse(wait)
		return errors.New("connection reset")
	}
	return nil
}

func (r *trial) queue(h *host, name string, cfg workqueue.Config) *workqueue.Queue[int] {
	q, err := workqueue.Open[int](h.node, name, cfg)
	r.must(err)
	return q
}

func (r *trial) startWorkers(name string, cfg workqueue.Config, handler workqueue.Handler[int], hosts ...*host) {
	for _, h := range hosts {
		q, p := r.queue(h, name, cfg), &process{Node: h.node, verdict: r.verdict, ctx: h.ctx, boot: h.boot}
		p.serve(func(ctx context.Context) error { return q.Handle(ctx, handler, workqueue.Workers{N: workersPerNode}) })
	}
}

func (r *trial) stats(q *workqueue.Queue[int]) workqueue.Stats {
	s, err := q.Stats(r.ctx())
	r.must(err)
	return s
}

// startLongTasks gives each worker of a queue a task that never finishes.
func (r *trial) startLongTasks(name string, mode workqueue.Mode) func() {
	var busy atomic.Int64
	cfg, count := workqueue.Config{Mode: mode}, workersPerNode*len(r.apps())
	r.startWorkers(name, cfg, func(ctx context.Context, _ *workqueue.Task[int]) error {
		busy.Add(1)
		defer busy.Add(-1)
		<-ctx.Done()
		return ctx.Err()
	}, r.apps()...)
	q := r.queue(r.core, name, cfg)
	r.must(errOf(q.SubmitSlice(r.ctx(), make([]int, count))))
	return func() {
		if s := r.stats(q); int(busy.Load()) != count || s.Failed > 0 {
			r.t.Errorf("long %s tasks: %d of %d workers are busy, %d tasks are ready and %d dead", name, busy.Load(), count, s.Ready, s.Failed)
		}
	}
}

// startDependentTasks starts tasks that call the dependency. One falls due every 10 s.
func (r *trial) startDependentTasks() func() {
	const name, count = "dependent", 30
	cfg := workqueue.Config{Timeout: 10 * time.Second, Backoff: func(int, error) time.Duration { return 5 * time.Second }}
	r.startWorkers(name, cfg, func(context.Context, *workqueue.Task[int]) error { return r.dependency.call() }, r.apps()...)
	q := r.queue(r.core, name, cfg)
	for i := range count {
		r.must(errOf(q.Submit(r.ctx(), i, workqueue.Delay(time.Duration(i)*10*time.Second))))
	}
	return func() {
		if s := r.stats(q); s.Done+s.Scheduled != count {
			r.t.Errorf("tasks with a stalled dependency: %d of %d are done and %d dead", s.Done, count-s.Scheduled, s.Failed)
		}
	}
}

// keepDeadTasks leaves dead tasks whose workers have raised the retention that an older process declares.
func (r *trial) keepDeadTasks() func() {
	const name, count = "rejected", 10
	q := r.queue(r.core, name, workqueue.Config{Retention: time.Minute, DeadRetention: time.Minute})
	r.must(errOf(q.SubmitSlice(r.ctx(), make([]int, count))))
	r.startWorkers(name, workqueue.Config{DeadRetention: 24 * time.Hour}, func(context.Context, *workqueue.Task[int]) error {
		return workqueue.Dead(errors.New("rejected"))
	}, oneOf(r.random, r.apps()...))
	return func() {
		if s := r.stats(q); s.Dead != count {
			r.t.Errorf("%d of %d dead tasks are left, under a retention of %v", s.Dead, count, s.Settings.DeadRetention)
		}
	}
}
