package callctx

import (
	"context"

	"github.com/clatter-go/clatter/internal/command"
)

type headroomKey struct{}

// WithWorkHeadroom marks calls that finish work which the cluster has already accepted.
func WithWorkHeadroom(ctx context.Context) context.Context {
	return WithHeadroom(ctx, command.WorkHeadroom)
}

// WithOperatorHeadroom marks calls that must succeed even when work has used up its headroom.
func WithOperatorHeadroom(ctx context.Context) context.Context {
	return WithHeadroom(ctx, command.OperatorHeadroom)
}

// WithHeadroom returns a context that has at least the headroom h.
func WithHeadroom(ctx context.Context, h command.Headroom) context.Context {
	if h <= Headroom(ctx) {
		return ctx
	}
	return context.WithValue(ctx, headroomKey{}, h)
}

// WithoutHeadroom returns a context that has no headroom. It is for users' functions that never finish.
func WithoutHeadroom(ctx context.Context) context.Context {
	return context.WithValue(ctx, headroomKey{}, command.Headroom(0))
}

// Headroom returns the headroom of calls that are made with ctx.
func Headroom(ctx context.Context) command.Headroom {
	h, _ := ctx.Value(headroomKey{}).(command.Headroom)
	return h
}
