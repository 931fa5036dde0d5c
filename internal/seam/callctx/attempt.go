package callctx

import (
	"context"
	"time"
)

type attemptTimeoutKey struct{}

// WithAttemptTimeout sets the timeout of a remote worker's attempt. The API passes the worker's default
// to Reserve, and finds the timeout in force in the context of the reservation.
func WithAttemptTimeout(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, attemptTimeoutKey{}, d)
}

// AttemptTimeout returns the value of [WithAttemptTimeout], or 0.
func AttemptTimeout(ctx context.Context) time.Duration {
	d, _ := ctx.Value(attemptTimeoutKey{}).(time.Duration)
	return d
}
