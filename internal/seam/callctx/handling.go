package callctx

import (
	"context"
	"sync/atomic"
)

type handlingKey struct{}

type handlerMark struct {
	ended    atomic.Bool
	stopping <-chan struct{}
}

// BeginHandlers returns a context for which HandlerRunning is true until end is called, and HandlerStopping once stopping is closed.
func BeginHandlers(ctx context.Context, stopping <-chan struct{}) (_ context.Context, end func()) {
	m := &handlerMark{stopping: stopping}
	return context.WithValue(ctx, handlingKey{}, m), func() { m.ended.Store(true) }
}

// HandlerRunning reports whether ctx derives from the context of handlers that have not all returned.
func HandlerRunning(ctx context.Context) bool {
	m, ok := ctx.Value(handlingKey{}).(*handlerMark)
	return ok && !m.ended.Load()
}

// HandlerStopping reports whether the handler of ctx should begin no new work, because its node is leaving.
func HandlerStopping(ctx context.Context) bool {
	if m, ok := ctx.Value(handlingKey{}).(*handlerMark); ok {
		select {
		case <-m.stopping:
			return true
		default:
		}
	}
	return false
}
