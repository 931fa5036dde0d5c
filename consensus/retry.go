package consensus

import (
	"context"

	internal "github.com/clatter-go/clatter/internal/outcome"
)

// NewUnknownError is for primitives: Retry calls ask for the call's result.
//
// Deprecated: This is internal wiring. Use [Retry] with the error that a call returned.
func NewUnknownError(cause error, ask func(ctx context.Context) (any, error)) *UnknownError {
	return internal.NewUnknownError(cause, ask)
}

// Undone is for primitives: the call is being undone. Retry returns after.
//
// Deprecated: This is internal wiring. Use [Retry] with the error that a call returned.
func Undone(cause, after error) *UnknownError { return internal.Undone(cause, after) }

// OutcomeLost is for primitives: the outcome can never be known.
//
// Deprecated: This is internal wiring. Use [Retry] with the error that a call returned.
func OutcomeLost(why error) *UnknownError { return internal.OutcomeLost(why) }

// Retry resends the command of the call that returned err, and returns what that call would have
// returned: an int64 for Counter.Add, a TaskID for Submit, or its refusal. The command is applied
// now if it never was. If ctx ends first, the error is [ErrUnknown] again and can be retried,
// unless it is also [ErrOutcomeLost]. An err without an *[UnknownError] is returned as it is.
// A result that is not a T is [ErrInvalid].
func Retry[T any](ctx context.Context, err error) (T, error) {
	return internal.Retry[T](ctx, err)
}
