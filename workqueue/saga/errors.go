package saga

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue"
)

var (
	// ErrNotFound reports an unknown saga, or a run that was never started or whose retention has passed.
	ErrNotFound = errors.New("not found")
	// ErrTooLate reports an Abort of a run that is done, or whose Final step may have begun.
	ErrTooLate = errors.New("too late to abort")
	// ErrNotStuck reports a Redrive or a Discard of a run that is not stuck.
	ErrNotStuck = errors.New("run is not stuck")
	// ErrDamaged reports a run whose stored record cannot be read. [Inspector.Discard] removes it.
	ErrDamaged = errors.New("the stored record is damaged")
	// ErrNotWaiting reports a signal or a Skip for a step at which the run does not wait.
	ErrNotWaiting = errors.New("run is not waiting")
	// ErrDeadline is the cause with which a run's deadline ends the context of a Do.
	ErrDeadline = errors.New("the run's deadline has passed")
	// ErrCompleted reports an Undo that [SQLOnce] refuses because its run has passed the point of no return before.
	ErrCompleted = errors.New("the run has passed its point of no return before, so it is not undone: " +
		"a backup was restored, or its run ID was reused; check that its later steps were done, and then discard it")
	// ErrUndone reports a Do that [SQLOnce] refuses because its run has been undone.
	ErrUndone = errors.New("the run has been undone before: the call is late, its run ID was reused, or a backup was restored")

	errUnknownSaga = fmt.Errorf("%w: the saga is unknown: no worker or run has used this name", ErrNotFound)
)

// InvalidError reports a name, an ID, a step, a state or a setting that can never work. Nothing was
// sent. It Is consensus.ErrInvalid.
type InvalidError = workqueue.InvalidError

// Fail, returned by a step, says that no further attempt can succeed. From a Do it undoes the run.
// From an Undo, or from a step after the Final one, it makes the run [Stuck].
func Fail(err error) error { return &permanentError{err} }

type permanentError struct{ err error }

func (e *permanentError) Error() string {
	if e.err == nil {
		return "the step failed"
	}
	return e.err.Error()
}

func (e *permanentError) Unwrap() error { return e.err }

func invalid(what, reason string, args ...any) error {
	return &InvalidError{What: what, Reason: fmt.Sprintf(reason, args...)}
}

func checkText(what, s string, limit int) error {
	switch {
	case s == "":
		return invalid(what, "is empty")
	case len(s) > limit:
		return invalid(what, "has %d bytes, at most %d are allowed", len(s), limit)
	case !utf8.ValidString(s):
		return invalid(what, "is not UTF-8")
	case strings.ContainsFunc(s, unicode.IsControl):
		return invalid(what, "has control characters")
	}
	return nil
}

// checkDuration accepts zero, which stands for a default. least catches a number without a unit.
func checkDuration(what string, d, least time.Duration) error {
	switch {
	case d < 0:
		return invalid(what, "is negative (%v)", d)
	case d > 0 && d < least:
		return invalid(what, "is %v, and must be at least %v: give it a unit, such as time.Minute", d, least)
	}
	return nil
}

func checkID(id string) error { return checkText("the run ID", id, MaxID) }

// runError names the operation and the run. It is nil for nil.
func runError(op, saga, id string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s run %s of saga %s: %w", op, display.Quote(id), display.Quote(saga), err)
}

// maxText limits each error text and reason that a record keeps.
const maxText = 1024

// clip returns valid UTF-8 of at most limit bytes.
func clip(s string, limit int) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if len(s) > limit {
		s = strings.ToValidUTF8(s[:limit], "")
	}
	return s
}
