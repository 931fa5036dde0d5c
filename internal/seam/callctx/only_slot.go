package callctx

import "context"

type onlySlotKey struct{}

// WithOnlySlot gives the context of a reservation the function that answers [HasOnlySlot].
func WithOnlySlot(ctx context.Context, has func(context.Context) bool) context.Context {
	return context.WithValue(ctx, onlySlotKey{}, has)
}

// HasOnlySlot reports whether the task of a reservation has an order key or falls under a concurrency of 1.
// It may ask the cluster, for as long as ctx allows.
func HasOnlySlot(ctx, reservation context.Context) bool {
	has, ok := reservation.Value(onlySlotKey{}).(func(context.Context) bool)
	return ok && has(ctx)
}
