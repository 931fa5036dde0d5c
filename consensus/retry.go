package consensus

import (
	"context"

	"github.com/clatter-go/clatter/internal/outcome"
)

// UnknownError reports a call that was sent and not answered. It matches [ErrUnknown] and why the
// call ended. It is not safe for concurrent use.
//
// Its method Retry(ctx) error is like the function [Retry], for a caller that needs no result. Its
// methods Settled and Judge are for primitives.
type UnknownError = outcome.UnknownError

// NewUnknownError is for primitives: Retry calls ask for the call's result.
func NewUnknownError(cause error, ask func(ctx context.Context) (any, error)) *UnknownError {
	return outcome.NewUnknownError(cause, ask)
}

// Undone is for primitives: the call is being undone. Retry returns after.
func Undone(cause, after error) *UnknownError { return outcome.Undone(cause, after) }

// OutcomeLost is for primitives: the outcome can never be known.
func OutcomeLost(why error) *UnknownError { return outcome.OutcomeLost(why) }

// Retry resends the command of the call that returned err, and returns what that call would have
// returned: an int64 for Counter.Add, a TaskID for Submit, or its refusal. The command is applied
// now if it never was. If ctx ends first, the error is [ErrUnknown] again and can be retried,
// unless it is also [ErrOutcomeLost]. An err without an *[UnknownError] is returned as it is.
// A result that is not a T is [ErrInvalid].
func Retry[T any](ctx context.Context, err error) (T, error) {
	return outcome.Retry[T](ctx, err)
}
