// Package ask is the typed client of the state machine.
//
// A [command.Query] has the same few fields for every kind, and its answer is bytes. The constructors in this package
// know which field a kind reads, which message it answers with, and which cluster version it needs. [Do] sends a
// command, and interprets its answer in the same way for the call and for its Retry.
package ask

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/version"
)

// ErrNotFound reports that the cluster does not have what a query names.
var ErrNotFound = errors.New("not found")

type versioned interface {
	RequireVersion(ctx context.Context, need int) error
}

// A Reader makes linearizable reads.
type Reader interface {
	versioned
	Query(ctx context.Context, q *command.Query) (command.Result, error)
}

// A Sender sends commands under a session.
type Sender interface {
	versioned
	Do(ctx context.Context, op command.Op, body command.Message) (command.Result, error)
}

// A Query is a read whose answer is an A.
type Query[A any] struct {
	Raw command.Query

	since int // the first cluster version that answers it
}

// answeredBy makes the compiler check that an A can be decoded.
func answeredBy[A any, _ interface {
	*A
	command.Message
}](q command.Query) Query[A] {
	return Query[A]{Raw: q}
}

func (q Query[A]) needs(clusterVersion int) Query[A] {
	q.since = clusterVersion
	return q
}

// From reads the answer from r.
func (q Query[A]) From(ctx context.Context, r Reader) (answer A, err error) {
	if err := require(ctx, r, q.since); err != nil {
		return answer, err
	}
	return q.Answer(r.Query(ctx, &q.Raw))
}

// Answer decodes the outcome of sending q.Raw in another way, such as a stale read.
func (Query[A]) Answer(res command.Result, err error) (answer A, _ error) {
	switch {
	case err != nil:
	case res.Code == command.NotFound:
		err = ErrNotFound
	case res.Code != command.OK:
		err = outcome.Refused("read", res)
	default:
		err = command.Decode(res.Body, any(&answer).(command.Message))
	}
	return answer, err
}

// Do sends a command, and returns what finish makes of its answer. If the outcome is unknown, consensus.Retry calls
// finish instead. So finish must hold all that the call does after the answer.
func Do(ctx context.Context, s Sender, op command.Op, body command.Message, finish func(command.Result) error) error {
	if err := require(ctx, s, op.Since()); err != nil {
		return err
	}

	res, err := s.Do(ctx, op, body)
	if err != nil {
		outcome.OnRetry(err, func(res command.Result) (any, error) { return nil, finish(res) })
		return err
	}
	return finish(res)
}

// require skips the versions that a cluster has before any call leaves. Byzantine mode is the exception.
func require(ctx context.Context, c versioned, need int) error {
	if need <= version.Oldest {
		return nil
	}
	return c.RequireVersion(ctx, need)
}
