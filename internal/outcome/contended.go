package outcome

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

// Conflicts counts how often a call that reads, compares and writes had to start again, and the time
// that this took.
type Conflicts struct {
	Count int
	Kind  string // what Name is, such as "key"
	Name  string // of the last conflict

	began time.Time // of the first attempt
	spent time.Duration
}

// Add records the conflict that has just ended an attempt, which started at began.
func (c *Conflicts) Add(kind, name string, began time.Time) {
	if c.Count == 0 {
		c.began = began
	}
	c.Count, c.Kind, c.Name = c.Count+1, kind, name
	c.spent += time.Since(began)
}

// Waited records a wait for other writers. It ignores one that ends before it begins.
func (c *Conflicts) Waited(from, until time.Time) { c.spent += max(until.Sub(from), 0) }

// Explain adds the conflicts to the error of a call that ended because ctx did, and returns any other
// error as it is. The result matches all that err does. It also matches [consensus.ErrContended] if nothing
// happened, no quorum is known to be missing, and conflicts took most of the time: a node needs a while
// to notice that it is cut off. what names the call.
func (c *Conflicts) Explain(ctx context.Context, what string, err error) error {
	if c.Count == 0 || ctx.Err() == nil || (!errors.Is(err, consensus.ErrNoQuorum) && !errors.Is(err, consensus.ErrUnknown)) {
		return err
	}
	ended, ok := errors.AsType[*endedError](err)
	if ok && ended.why == nil && !errors.Is(err, consensus.ErrUnknown) && 2*c.spent > time.Since(c.began) {
		return &contendedError{what, c.String(), err, ended.cause}
	}
	return fmt.Errorf("after %s: %w", c.String(), err)
}

// String returns a phrase such as `3 conflicts, the last on key "a"`.
func (c *Conflicts) String() string {
	if c.Count == 1 {
		return fmt.Sprintf("1 conflict on %s %s", c.Kind, display.Quote(c.Name))
	}
	return fmt.Sprintf("%d conflicts, the last on %s %s", c.Count, c.Kind, display.Quote(c.Name))
}

// contendedError matches consensus.ErrContended and all that err does.
type contendedError struct {
	what      string
	conflicts string
	err       error
	cause     error // of the end of the context
}

func (e *contendedError) Error() string {
	return fmt.Sprintf("%s: %v (%v): nothing has happened, so call again or allow more time: %v",
		e.what, consensus.ErrContended, e.conflicts, e.cause)
}

func (e *contendedError) Is(target error) bool { return target == consensus.ErrContended }

func (e *contendedError) Unwrap() error { return e.err }
