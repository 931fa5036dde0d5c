package callctx

import "context"

type reservesNextKey struct{}

// WithReservesNext marks the Ack or Nack of a worker that is about to reserve another task of the same queue,
// so that both can share a commit.
func WithReservesNext(ctx context.Context) context.Context {
	return context.WithValue(ctx, reservesNextKey{}, true)
}

// ReservesNext reports whether ctx comes from [WithReservesNext].
func ReservesNext(ctx context.Context) bool { return ctx.Value(reservesNextKey{}) != nil }
