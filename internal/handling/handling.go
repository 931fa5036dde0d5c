// Package handling marks the contexts of task handlers. A node that leaves uses the mark to tell
// the locks that a running handler has taken from those that it may release.
package handling

import (
	"context"
	"sync/atomic"
)

type key struct{}

type mark struct {
	ended    atomic.Bool
	stopping <-chan struct{}
}

// Begin returns a context for which Running is true until end is called, and Stopping once stopping is closed.
func Begin(ctx context.Context, stopping <-chan struct{}) (_ context.Context, end func()) {
	m := &mark{stopping: stopping}
	return context.WithValue(ctx, key{}, m), func() { m.ended.Store(true) }
}

// Running reports whether ctx derives from the context of handlers that have not all returned.
func Running(ctx context.Context) bool {
	m, ok := ctx.Value(key{}).(*mark)
	return ok && !m.ended.Load()
}

// Stopping reports whether the handler of ctx should begin no new work, because its node is leaving.
func Stopping(ctx context.Context) bool {
	if m, ok := ctx.Value(key{}).(*mark); ok {
		select {
		case <-m.stopping:
			return true
		default:
		}
	}
	return false
}
