package executor

import (
	"context"
	"slices"
	"time"

	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// leash is the ctx of one attempt at a volatile task, by which a cancellation finds its handler.
//
// It is the pool's until somebody looks whether it has ended, or ends it: short handlers never
// look, and a context of its own would cost as much as the rest of their task.
type leash struct {
	lazyContext
	pool *pool // and not its ctx, which takes twice the room in every task
}

// ctx returns the ctx of its own, made by whoever needs it first: the handler, or somebody who
// cancels the task at the same time.
func (l *leash) ctx() *ownCtx {
	if c := l.own.Load(); c != nil {
		return c
	}
	return l.adopt(context.WithCancelCause(l.pool.ctx))
}

// Deadline is the pool's.
func (l *leash) Deadline() (time.Time, bool) { return l.pool.ctx.Deadline() }

// Done is that of a ctx of its own.
func (l *leash) Done() <-chan struct{} { return l.ctx().Done() }

// Err does not need one.
func (l *leash) Err() error { return l.err(l.pool.ctx) }

// Value returns the values of the pool's ctx.
func (l *leash) Value(key any) any { return l.value(l.pool.ctx, key) }

const leashes = 127 // made at once: 2 KiB with the header of the allocation

// tie makes j the worker's current job and returns the ctx of the attempt.
func (w *worker) tie(j *Job) context.Context {
	w.current.Store(j)              // before its leash: see CancelRunning
	if w.executor.Options.Durable { // claims of the ledger have their own
		return w.pool.ctx
	}
	if len(w.leashes) == 0 {
		w.leashes = make([]leash, leashes)
	}
	l := &w.leashes[0]
	w.leashes = w.leashes[1:]
	l.pool = w.pool
	w.leash.Store(l)
	return l
}

// untie ends the ctx that tie returned.
func (w *worker) untie() {
	if l := w.leash.Load(); l != nil {
		l.end(l.pool.ctx)
	}
}

// CancelRunning ends the ctx of those attempts here whose tasks were cancelled.
func (x *Executor) CancelRunning(cancelled func(*Job) bool) {
	x.mu.Lock()
	staff := slices.Clone(x.staff)
	x.mu.Unlock()
	for _, w := range staff {
		w.batch.Load().cancelAttempts(cancelled)
		// The leash first: if the job is a later one then the leash has ended, so that no other task is
		// hit, and that job is still to ask its source whether it may begin.
		l := w.leash.Load()
		if j := w.current.Load(); l != nil && j != nil && cancelled(j) {
			l.ctx().cancel(queuetype.ErrCancelled)
			x.WatchCancelled(j)
		}
	}
}
