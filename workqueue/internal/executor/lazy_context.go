package executor

import (
	"context"
	"sync/atomic"
)

// lazyContext is the state of a context that stands for its parent until it needs a real child of that.
type lazyContext struct{ own atomic.Pointer[ownCtx] }

type ownCtx struct {
	context.Context
	cancel context.CancelCauseFunc
}

// over is the own context of attempts that have ended and never needed one.
var over = func() *ownCtx {
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(nil)
	return &ownCtx{ctx, cancel}
}()

// adopt makes ctx the own context, unless there is one already, and returns the one in force.
func (l *lazyContext) adopt(ctx context.Context, cancel context.CancelCauseFunc) *ownCtx {
	if !l.own.CompareAndSwap(nil, &ownCtx{ctx, cancel}) {
		cancel(nil)
	}
	return l.own.Load()
}

func (l *lazyContext) err(parent context.Context) error {
	if c := l.own.Load(); c != nil {
		return c.Err()
	}
	return parent.Err()
}

// value asks the own context first, which is where [context.Cause] finds the cause.
func (l *lazyContext) value(parent context.Context, key any) any {
	if c := l.own.Load(); c != nil {
		if v := c.Value(key); v != nil {
			return v
		}
	}
	return parent.Value(key) // values outlive the attempt
}

// String keeps package fmt from reading fields that other goroutines write.
func (l *lazyContext) String() string { return "workqueue.attempt" }

// end ends the context when the handler has returned.
func (l *lazyContext) end(parent context.Context) {
	if parent.Err() != nil && l.own.Load() == nil { // the handler may have seen the parent's cause, which must stay
		l.adopt(context.WithCancelCause(parent))
	}
	if !l.own.CompareAndSwap(nil, over) {
		l.own.Load().cancel(nil)
	}
}
