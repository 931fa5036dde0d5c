package callctx

import "context"

// AttemptKey is the context key of the running attempt of a durable task. Only the queue knows the value's type.
type AttemptKey struct{}

// WithAttemptOf returns a context whose submits count as those of the attempt that task belongs to.
func WithAttemptOf(ctx, task context.Context) context.Context {
	return context.WithValue(ctx, AttemptKey{}, task.Value(AttemptKey{}))
}

type generatedKeyKey struct{}

// WithGeneratedOnceKey marks a submit whose once key is new in each attempt, and so prevents no repeated child.
func WithGeneratedOnceKey(ctx context.Context) context.Context {
	return context.WithValue(ctx, generatedKeyKey{}, true)
}

// GeneratedOnceKey reports whether ctx comes from [WithGeneratedOnceKey].
func GeneratedOnceKey(ctx context.Context) bool { return ctx.Value(generatedKeyKey{}) != nil }
