// Package headroom marks the contexts of calls that may exceed the cluster's limits, because a full
// cluster needs them to free itself. Sessions copy the mark into each command.
package headroom

import (
	"context"

	"github.com/clatter-go/clatter/internal/command"
)

type key struct{}

// ForWork marks calls that finish work which the cluster has already accepted.
func ForWork(ctx context.Context) context.Context { return With(ctx, command.WorkHeadroom) }

// ForOperator marks calls that must succeed even when work has used up its headroom.
func ForOperator(ctx context.Context) context.Context { return With(ctx, command.OperatorHeadroom) }

// With returns a context that has at least the headroom h.
func With(ctx context.Context, h command.Headroom) context.Context {
	if h <= Of(ctx) {
		return ctx
	}
	return context.WithValue(ctx, key{}, h)
}

// Without returns a context that has no headroom. It is for users' functions that never finish.
func Without(ctx context.Context) context.Context {
	return context.WithValue(ctx, key{}, command.Headroom(0))
}

// Of returns the headroom of calls that are made with ctx.
func Of(ctx context.Context) command.Headroom {
	h, _ := ctx.Value(key{}).(command.Headroom)
	return h
}
