package ask

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome"
)

// A Sender sends commands under a session.
type Sender interface {
	Do(ctx context.Context, op command.Op, body command.Message) (command.Result, error)
}

// Do sends a command, and returns what finish makes of its answer. If the outcome is unknown, consensus.Retry calls
// finish instead. So finish must hold all that the call does after the answer.
func Do(ctx context.Context, s Sender, op command.Op, body command.Message, finish func(command.Result) error) error {
	res, err := s.Do(ctx, op, body)
	return Finish(res, err, finish)
}

// DoNamed is [Do] with what in front of the error of s. finish names the call in its own errors. If it is nil, any
// answer but OK is an error of [outcome.Refused].
func DoNamed(
	ctx context.Context, s Sender, what string, op command.Op, body command.Message, finish func(command.Result) error,
) error {
	if finish == nil {
		finish = func(res command.Result) error { return outcome.Refused(what, res) }
	}

	res, err := s.Do(ctx, op, body)
	if err != nil {
		err = fmt.Errorf("%s: %w", what, err)
	}
	return Finish(res, err, finish)
}

// Finish is the second half of [Do], for a command that was sent in another way. err may wrap the sender's error.
func Finish(res command.Result, err error, finish func(command.Result) error) error {
	if err != nil {
		outcome.OnRetry(err, func(res command.Result) (any, error) { return nil, finish(res) })
		return err
	}
	return finish(res)
}

// FinishValue is [Finish] for a call with a result, which consensus.Retry[T] returns too.
func FinishValue[T any](res command.Result, err error, finish func(command.Result) (T, error)) (none T, _ error) {
	if err != nil {
		outcome.OnRetry(err, finish)
		return none, err
	}
	return finish(res)
}
