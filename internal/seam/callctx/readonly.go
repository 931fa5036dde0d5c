package callctx

import "context"

type readonlyKey struct{}

// WithReadOnlyEvents marks the watches that are started with the returned context.
func WithReadOnlyEvents(ctx context.Context) context.Context {
	return context.WithValue(ctx, readonlyKey{}, true)
}

// ReadOnlyEvents reports whether ctx comes from [WithReadOnlyEvents].
func ReadOnlyEvents(ctx context.Context) bool { return ctx.Value(readonlyKey{}) != nil }
