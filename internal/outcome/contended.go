package outcome

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/display"
)

// ErrContended reports that a call's context ended while it was retrying after conflicts with other
// writers. Nothing happened, and no quorum was missing.
var ErrContended = errors.New("contended by other writers")

// Conflicts counts how often a call that reads, compares and writes had to start again.
type Conflicts struct {
	Count int
	Kind  string // what Name is, such as "key"
	Name  string // of the last conflict
}

// Add records a conflict.
func (c *Conflicts) Add(kind, name string) { *c = Conflicts{c.Count + 1, kind, name} }

// Explain adds the conflicts to the error of a call that ended because ctx did. If nothing happened
// and no quorum was missing, the result is [ErrContended] instead of [ErrNoQuorum]. Any other error is
// returned as it is. what names the call.
func (c Conflicts) Explain(ctx context.Context, what string, err error) error {
	if c.Count == 0 || ctx.Err() == nil || !errors.Is(err, ErrNoQuorum) && !errors.Is(err, ErrUnknown) {
		return err
	}
	if ended, ok := errors.AsType[*endedError](err); ok && ended.why == nil && !errors.Is(err, ErrUnknown) {
		return &contendedError{what, c, err, ended.cause}
	}
	return fmt.Errorf("after %v: %w", c, err)
}

// String returns a phrase such as `3 conflicts, the last on key "a"`.
func (c Conflicts) String() string {
	if c.Count == 1 {
		return fmt.Sprintf("1 conflict on %s %s", c.Kind, display.Quote(c.Name))
	}
	return fmt.Sprintf("%d conflicts, the last on %s %s", c.Count, c.Kind, display.Quote(c.Name))
}

// contendedError matches all that err does, except ErrNoQuorum. That is why it has no Unwrap.
type contendedError struct {
	what      string
	conflicts Conflicts
	err       error
	cause     error // of the end of the context
}

func (e *contendedError) Error() string {
	return fmt.Sprintf("%s: %v (%v): nothing has happened, so call again or allow more time: %v",
		e.what, ErrContended, e.conflicts, e.cause)
}

func (e *contendedError) Is(target error) bool {
	return target == ErrContended || target != ErrNoQuorum && errors.Is(e.err, target)
}

func (e *contendedError) As(target any) bool { return errors.As(e.err, target) }
