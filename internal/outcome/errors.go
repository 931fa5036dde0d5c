package outcome

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
)

var (
	// ErrNoQuorum reports that nothing happened: no attempt of the call reached a
	// node that might have put it in the log.
	ErrNoQuorum = errors.New("no quorum")
	// ErrUnknown reports that the command may have happened. The error is an *UnknownError.
	ErrUnknown = errors.New("outcome unknown")
	// ErrOutcomeLost reports that the outcome of a command can never be known any more:
	// its session has ended, or its answer was given up. Such an error Is ErrUnknown, too,
	// and its Retry does not help. A call with a OnceKey can be made again all the same.
	ErrOutcomeLost = errors.New("the outcome can no longer be known")
	// ErrKeyTaken reports a OnceKey that names another call, made before with another
	// payload; nothing happened.
	ErrKeyTaken = errors.New("the OnceKey was already used for a different call")
	// ErrSessionExpired reports that the session ended, and with it all it held.
	ErrSessionExpired = errors.New("session expired")
	// ErrOverloaded reports that too much is outstanding on this node, or that a table of
	// the cluster is full. Either way nothing has happened, and the text says which bound it
	// is. What ends something (a delete, an unlock, a cancel, a close) makes room.
	ErrOverloaded = errors.New("overloaded")
	// ErrStale reports that no state in reach is as new as a read demands that may be
	// answered by an old one. The error is a *StaleError. A read that waits for a quorum
	// instead may still succeed.
	ErrStale = errors.New("no reachable replica is recent enough")
	// ErrCompacted reports that a watch, of whatever it is, cannot go on without a gap: the
	// changes that follow are forgotten. The error is a *CompactedError. Who watches anew gets
	// the present state first.
	ErrCompacted = errors.New("the requested history is not available")
	// ErrSuperseded reports that the node has stopped because another cluster has taken the place of its own.
	ErrSuperseded = errors.New("the cluster was superseded")
	// ErrClosed reports that the node was closed.
	ErrClosed = errors.New("the node, session or handle is closed and cannot be used again; open a new one")
	// ErrInvalid reports arguments that can never work; nothing was sent.
	ErrInvalid = errors.New("invalid")
)

// NothingDone makes err Is [ErrNoQuorum], without blaming the quorum in its text: a call that
// waited for something else when its context ended has done nothing either. It is for those who
// build primitives.
func NothingDone(err error) error { return idle{err} }

type idle struct{ error }

func (e idle) Is(target error) bool { return target == ErrNoQuorum }
func (e idle) Unwrap() error        { return e.error }

// CompactedError reports that the history a watch would have to go on from is gone, or has not
// happened. It Is [ErrCompacted].
type CompactedError struct {
	Oldest command.Rev // the watch can go on from here; 0 if this topic keeps no history
}

// Error says from where on there is history.
func (e *CompactedError) Error() string {
	return fmt.Sprintf("%v: it begins after revision %d. Start a new watch from the present state", ErrCompacted, e.Oldest)
}

// Is makes the error an ErrCompacted.
func (e *CompactedError) Is(target error) bool { return target == ErrCompacted }

// endedError says how a call ended whose context ended. It Is ErrNoQuorum, what was missing,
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
		s = fmt.Sprintf("%v (%s)", ErrNoQuorum, e.why)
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
	all := []error{ErrNoQuorum}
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
