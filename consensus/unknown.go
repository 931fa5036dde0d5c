package consensus

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// UnknownError reports a call that was sent to the cluster and not answered, so it may have taken
// effect. It matches [ErrUnknown] and the reason why the call ended. If its session ended
// before the answer came, it also matches [ErrOutcomeLost] and [ErrSessionExpired].
//
// An UnknownError is not safe for concurrent use.
type UnknownError struct {
	hiddenCall `yaml:"-"`
}

type hiddenCall = hidden.Field[call]

// call is filled in by package internal/outcome.
type call struct {
	Cause  error
	Ask    func(ctx context.Context) (any, error) // returns what the call would have returned
	Settle []func()                               // run once the answer has arrived
	Judge  func(command.Result) (any, error)      // turns the answer into the call's result
	Undone bool                                   // the call is being withdrawn, so nobody needs to ask
	Late   func(context.Context) (answered bool)  // see outcome.AwaitLate
}

func (e *UnknownError) state() *call { return hidden.Of(&e.hiddenCall) }

// Error says why the outcome is not known.
func (e *UnknownError) Error() string {
	c := e.state()
	if c.Undone {
		return fmt.Sprintf("%v: the request is being withdrawn, and you can call again", c.Cause)
	}
	if errors.Is(c.Cause, ErrOutcomeLost) {
		return fmt.Sprintf("%v: the command was sent and not answered: %v", ErrUnknown, c.Cause)
	}
	return fmt.Sprintf("%v: the command was sent and not answered; Retry asks again: %v", ErrUnknown, c.Cause)
}

// Is reports whether target is [ErrUnknown].
func (e *UnknownError) Is(target error) bool { return target == ErrUnknown }

// Unwrap returns why the call ended.
func (e *UnknownError) Unwrap() error { return e.state().Cause }

// Retry resends the same command. The cluster applies it now if it never did, and otherwise repeats
// its first answer. Nil therefore means that the command was applied once. Use the function
// [Retry] if you also need the call's result.
//
// If the cluster refused the command, Retry returns the error that the call would have returned.
// If ctx ends first, it returns an *UnknownError again, which can be retried unless it matches
// [ErrOutcomeLost].
func (e *UnknownError) Retry(ctx context.Context) error {
	_, err := e.state().Ask(ctx)
	return err
}
