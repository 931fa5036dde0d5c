package outcome

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
)

// ErrSuperseded reports that the node has stopped because another cluster has taken the place of its own.
var ErrSuperseded = errors.New("the cluster was superseded")

// NothingDone makes err Is [consensus.ErrNoQuorum], without blaming the quorum in its text: a call that
// waited for something else when its context ended has done nothing either. It is for those who
// build primitives.
func NothingDone(err error) error { return idle{err} }

type idle struct{ error }

func (e idle) Is(target error) bool { return target == consensus.ErrNoQuorum }
func (e idle) Unwrap() error        { return e.error }

// endedError says how a call ended whose context ended. It Is consensus.ErrNoQuorum, what was missing,
// the cause that the caller gave to the context, and the context's own error: callers test for any
// of them, and none may hide another.
type endedError struct {
	what    string
	why     error
	instead string // what was waited for, if it was not a quorum; may be ""
	cause   error
	ctx     error
}

// Error leaves out the context's own error, of which the cause says the same or more.
func (e *endedError) Error() string {
	s := cmp.Or(e.instead, "nothing has happened") // and no quorum was missing
	if e.why != nil {
		s = fmt.Sprintf("%v (%s)", consensus.ErrNoQuorum, e.why)
	}
	if e.what != "" {
		s = e.what + ": " + s
	}
	if e.cause != nil {
		s += ": " + e.cause.Error()
	}
	return s
}

// Unwrap returns what errors.Is can find.
func (e *endedError) Unwrap() []error {
	all := []error{consensus.ErrNoQuorum}
	for _, err := range []error{e.why, e.cause, e.ctx} {
		if err != nil {
			all = append(all, err)
		}
	}
	return all
}

// NoQuorum returns the error of a call that had certainly done nothing when ctx ended. what names
// the call. why says what was missing, and may be nil.
func NoQuorum(ctx context.Context, what string, why error) error {
	return &endedError{what: what, why: why, cause: context.Cause(ctx), ctx: ctx.Err()}
}

// ContextError returns an error that matches both the cause of ctx and ctx.Err().
func ContextError(ctx context.Context) error {
	end := ctx.Err()
	if why := context.Cause(ctx); why != end {
		end = fmt.Errorf("%w: %w", why, end)
	}
	return end
}

// StillWaiting is the error of a call that did nothing and was waiting for something other than a quorum.
func StillWaiting(ctx context.Context, what, reason string) error {
	return &endedError{what: what, instead: reason, cause: context.Cause(ctx), ctx: ctx.Err()}
}
