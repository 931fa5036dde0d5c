package consensus

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/outcome"
)

// UnknownError reports a call that was sent and not answered. It matches [ErrUnknown] and why the
// call ended. It is not safe for concurrent use.
type UnknownError outcome.UnknownError

func (e *UnknownError) inner() *outcome.UnknownError { return (*outcome.UnknownError)(e) }

// NewUnknownError is for primitives: Retry calls ask for the call's result.
func NewUnknownError(cause error, ask func(ctx context.Context) (any, error)) *UnknownError {
	return (*UnknownError)(outcome.NewUnknownError(cause, ask))
}

// Undone is for primitives: the call is being undone. Retry returns after.
func Undone(cause, after error) *UnknownError { return (*UnknownError)(outcome.Undone(cause, after)) }

// OutcomeLost is for primitives: the outcome can never be known.
func OutcomeLost(why error) *UnknownError { return (*UnknownError)(outcome.OutcomeLost(why)) }

// Error says why the outcome is not known.
func (e *UnknownError) Error() string { return e.inner().Error() }

// Is reports whether target is ErrUnknown.
func (e *UnknownError) Is(target error) bool { return e.inner().Is(target) }

// Unwrap returns why the call ended.
func (e *UnknownError) Unwrap() error { return e.inner().Unwrap() }

// Retry is like the function [Retry], for a caller that needs no result.
func (e *UnknownError) Retry(ctx context.Context) error { return public(e.inner().Retry(ctx)) }

// Settled is for primitives: fn runs once Retry has brought the answer.
func (e *UnknownError) Settled(fn func()) { e.inner().Settled(fn) }

// Judge is for primitives: fn turns the answer into the call's result.
func (e *UnknownError) Judge(fn func(machine.Result) (any, error)) { e.inner().Judge(fn) }

// Retry resends the command of the call that returned err, and returns what that call would have
// returned: an int64 for Counter.Add, a TaskID for Submit, or its refusal. The command is applied
// now if it never was. If ctx ends first, the error is [ErrUnknown] again and can be retried,
// unless it is also [ErrOutcomeLost]. An err without an *[UnknownError] is returned as it is.
// A result that is not a T is [ErrInvalid].
func Retry[T any](ctx context.Context, err error) (T, error) {
	var none T
	u, ok := errors.AsType[*UnknownError](err)
	if !ok {
		return none, err
	}
	v, err := outcome.Retry[T](ctx, u.inner())
	return v, public(err)
}
