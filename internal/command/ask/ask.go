// Package ask is the typed client of the state machine.
//
// A [command.Query] has the same few fields for every kind, and its answer is bytes. The constructors in this package
// know which fields a kind reads, and what it answers with. [Do] sends a command, and runs one function on its answer
// for both the call and its Retry. That function decodes the answer with a method of the command's message, such as
// [command.Sweep.Answer].
//
// Nothing here checks the cluster version, because only the caller knows whether it must. A Raft cluster has
// version.Oldest before any call leaves, while Byzantine mode stays at version 2 and pays a round trip for each check.
package ask

import (
	"cmp"
	"context"
	"errors"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome"
)

// ErrNotFound reports that the cluster does not have what a query names.
var ErrNotFound = errors.New("not found")

// A Reader makes linearizable reads.
type Reader interface {
	Query(ctx context.Context, q *command.Query) (command.Result, error)
}

// A Query is a read whose answer is an A.
type Query[A any] struct {
	Raw command.Query

	convert func(command.Result) (A, error) // nil if the Body is an encoded A
	accepts codes
	what    string
	refused func(command.Result) error
}

// codes says which results of a read are answers. The others are refusals.
type codes uint8

const (
	onlyOK     codes = iota
	orNotFound       // the result has facts also if the cluster lacks what the query names
	anyCode
)

func (c codes) has(code command.Code) bool {
	return code == command.OK || c == anyCode || (c == orNotFound && code == command.NotFound)
}

// answeredBy returns a read whose Body is an encoded A. The compiler checks that an A can be decoded.
func answeredBy[A any, _ interface {
	*A
	command.Message
}](q command.Query) Query[A] {
	return Query[A]{Raw: q}
}

// converted returns a read whose answer needs other fields of the result than its Body.
func converted[A any](q command.Query, accepts codes, convert func(command.Result) (A, error)) Query[A] {
	return Query[A]{Raw: q, accepts: accepts, convert: convert}
}

// Named returns q with refusals whose text begins with what, instead of "read".
func (q Query[A]) Named(what string) Query[A] {
	q.what = what
	return q
}

// RefusedAs returns q with refused in charge of the error of every refusal, including NotFound. If refused returns
// nil, the answer is the zero A.
func (q Query[A]) RefusedAs(refused func(command.Result) error) Query[A] {
	q.refused = refused
	return q
}

// From reads the answer from r. The error is that of r, [ErrNotFound], or one of [outcome.Refused].
func (q Query[A]) From(ctx context.Context, r Reader) (A, error) {
	raw := q.Raw // only this part goes to the heap
	return q.Answer(r.Query(ctx, &raw))
}

// Answer decodes the outcome of sending q.Raw in another way, such as a stale read.
func (q Query[A]) Answer(res command.Result, err error) (none A, _ error) {
	switch {
	case err != nil:
		return none, err
	case !q.accepts.has(res.Code):
		return none, refusal(res, q.what, q.refused)
	case q.convert != nil:
		return q.convert(res)
	}

	var answer A
	err = command.Decode(res.Body, any(&answer).(command.Message))
	return answer, err
}

func refusal(res command.Result, what string, refused func(command.Result) error) error {
	switch {
	case refused != nil:
		return refused(res)
	case res.Code == command.NotFound:
		return ErrNotFound
	}
	return outcome.Refused(cmp.Or(what, "read"), res)
}
