package outcome

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
)

// UnknownError reports a call that was handed to the cluster and was not answered. It
// Is [ErrUnknown] and the cause of the end of the call's context. If its session ended
// before the answer came it Is [ErrOutcomeLost] and [ErrSessionExpired].
type UnknownError struct {
	cause  error
	ask    func(ctx context.Context) (any, error)
	settle []func()                          // once the answer is here
	judge  func(command.Result) (any, error) // what the call makes of its answer
	undone bool                              // nobody needs to ask: see Undone
}

// NewUnknownError makes the error of a call that asks for its outcome in its own way.
// ask returns what the call would have returned. It is for those who build primitives.
func NewUnknownError(cause error, ask func(ctx context.Context) (any, error)) *UnknownError {
	return &UnknownError{cause: cause, ask: func(ctx context.Context) (any, error) {
		v, err := ask(ctx)
		// That nothing happened is true of this question alone: what it asks for may have happened before.
		switch {
		case errors.Is(err, ErrUnknown):
		case errors.Is(err, ErrClosed):
			err = NewUnknownError(err, ask)
		case ctx.Err() != nil && errors.Is(err, ErrNoQuorum):
			err = NewUnknownError(context.Cause(ctx), ask)
		}
		return v, err
	}}
}

// Undone makes the error of a call that was given up, and whose traces are removed in the
// background: others may still meet them for a moment. Retry returns after. It is for those who
// build primitives.
func Undone(cause, after error) *UnknownError {
	return &UnknownError{cause: cause, undone: true, ask: func(context.Context) (any, error) { return nil, after }}
}

// OutcomeLost makes the error of a call whose outcome can never be known any more.
func OutcomeLost(why error) *UnknownError {
	e := &UnknownError{cause: fmt.Errorf("%w: %w", ErrOutcomeLost, why)}
	e.ask = func(context.Context) (any, error) { return nil, e }
	return e
}

// Error says why the outcome is not known.
func (e *UnknownError) Error() string {
	if e.undone {
		return fmt.Sprintf("%v: the request is being withdrawn, and you can call again", e.cause)
	}
	if errors.Is(e.cause, ErrOutcomeLost) {
		return fmt.Sprintf("%v: the command was sent and not answered: %v", ErrUnknown, e.cause)
	}
	return fmt.Sprintf("%v: the command was sent and not answered; Retry asks again: %v", ErrUnknown, e.cause)
}

// Is reports whether target is ErrUnknown.
func (e *UnknownError) Is(target error) bool { return target == ErrUnknown }

// Unwrap returns why the call ended.
func (e *UnknownError) Unwrap() error { return e.cause }

// Retry asks for the outcome of the same command: it is sent again under the same
// sequence, so it is applied now if it never was and its first answer comes back if it
// was. A nil error means that it was applied once; [Retry] also gives what the call
// would have returned. A command that was refused is the error that the call itself
// would have returned. It is an *UnknownError again when ctx ends first, and then may
// be repeated; with [ErrOutcomeLost] the answer is gone for good.
//
// One UnknownError is not for use by several goroutines at once.
func (e *UnknownError) Retry(ctx context.Context) error {
	_, err := e.ask(ctx)
	return err
}

// Retry asks for the outcome of the call that returned err and returns what that call
// would have returned: an int64 of Counter.Add, a kv.Entry of Append, a TaskID of
// Submit. An err that is no [*UnknownError] comes back as it is. Errors are those of
// [UnknownError.Retry], and [ErrInvalid] if the call returns something else than a T.
func Retry[T any](ctx context.Context, err error) (T, error) {
	var none T
	u, ok := errors.AsType[*UnknownError](err)
	if !ok {
		return none, err
	}
	value, err := u.ask(ctx)
	v, ok := value.(T)
	if err != nil {
		return v, err // some refusals come with a value, as that of Submit for a duplicate
	}
	if !ok {
		return none, fmt.Errorf("retry: %w: the call returns a %T, not a %T", ErrInvalid, value, none)
	}
	return v, nil
}

// Settled has fn called once Retry has brought the answer, whatever that is.
func (e *UnknownError) Settled(fn func()) { e.settle = append(e.settle, fn) }

// Judge says what the call makes of its answer: what it returns, or how it was
// refused. Both are for those who build primitives, before they return the error.
func (e *UnknownError) Judge(fn func(command.Result) (any, error)) { e.judge = fn }

// Unanswered returns the error of a command that may be in the log. resend sends the same command again.
func Unanswered(cause error, resend func(context.Context) (command.Result, error)) *UnknownError {
	e := &UnknownError{cause: cause}
	e.ask = func(ctx context.Context) (any, error) {
		r, err := resend(ctx)
		// Or the next Retry would settle nothing, and return the bare answer.
		if next, ok := errors.AsType[*UnknownError](err); ok {
			next.settle, next.judge = e.settle, e.judge
		}
		if err != nil {
			return nil, err
		}
		for _, fn := range e.settle {
			fn()
		}
		if e.judge == nil {
			return r, nil
		}
		return e.judge(r)
	}
	return e
}
