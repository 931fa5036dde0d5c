// Package handling marks the contexts of task handlers. A node that leaves uses the mark to tell
// the locks that a running handler has taken from those that it may release.
package handling

import (
	"context"
	"sync/atomic"
)

type key struct{}

// Begin returns a context for which Running is true until end is called.
func Begin(ctx context.Context) (_ context.Context, end func()) {
	ended := new(atomic.Bool)
	return context.WithValue(ctx, key{}, ended), func() { ended.Store(true) }
}

// Running reports whether ctx derives from the context of handlers that have not all returned.
func Running(ctx context.Context) bool {
	ended, ok := ctx.Value(key{}).(*atomic.Bool)
	return ok && !ended.Load()
}
