package callctx

import "context"

type orderedKey struct{}

// WithOrder returns a context for a command that no later command of its line may overtake while it
// waits on this node, even under overload.
func WithOrder(ctx context.Context) context.Context {
	return context.WithValue(ctx, orderedKey{}, true)
}

// Ordered reports whether ctx comes from [WithOrder].
func Ordered(ctx context.Context) bool { return ctx.Value(orderedKey{}) != nil }
