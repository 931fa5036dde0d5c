package outcome

import (
	"context"
	"errors"
)

// streamEnd marks the error of a call that has no other end than that of its context, such as a watch. The
// outermost mark counts.
type streamEnd struct {
	error
	orderly bool
}

func (e *streamEnd) Unwrap() error { return e.error }

// EndStream marks err for [IsOrderlyEnd] if it is the bare cause of ctx, and the cluster was in reach. unserved is
// the method of that name of the cluster.
func EndStream(ctx context.Context, err error, unserved func(context.Context) error) error {
	if ctx.Err() == nil || !errors.Is(context.Cause(ctx), err) {
		return err
	}
	if ended, ok := errors.AsType[*endedError](unserved(ctx)); !ok || ended.why != nil {
		return err
	}
	return &streamEnd{err, true}
}

// Unfinished removes the mark of [EndStream], for a call that has used a stream to wait for something.
func Unfinished(err error) error {
	if IsOrderlyEnd(err) {
		return &streamEnd{err, false}
	}
	return err
}

// IsOrderlyEnd reports whether err only says that a healthy stream has lasted as long as its context.
func IsOrderlyEnd(err error) bool {
	end, ok := errors.AsType[*streamEnd](err)
	if !ok || !end.orderly {
		return false
	}
	// Unwrap stops at an error that wraps several, of which another may be a failure.
	for errors.Is(errors.Unwrap(err), end) {
		err = errors.Unwrap(err)
	}
	return errors.Is(end, err)
}
