package workqueue

import (
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

var (
	// ErrDuplicate reports that the unique key is taken; the id returned with it is that of the task that has it.
	ErrDuplicate = errors.New("duplicate task")
	// ErrFull reports that MaxReady tasks are unfinished, or that another bound of the
	// queues is reached: the text says which; nothing was submitted.
	ErrFull = errors.New("queue is full")
	// ErrNotFound reports a task that nobody knows: it never was, its retention has
	// passed, or the node that kept it is gone.
	ErrNotFound = errors.New("task not found")
	// ErrCancelled is the cause of the end of a handler's ctx when its task was cancelled.
	ErrCancelled = errors.New("task cancelled")
	// ErrDraining is the cause of the end of a handler's ctx when [Workers].Drain has passed, or
	// when its node leaves and cannot wait any longer. An error that it returns then does not count.
	ErrDraining = errors.New("queue is draining")
	// ErrTimeout is the cause of the end of a handler's ctx when its [Timeout], or that of [Config], has passed.
	ErrTimeout = errors.New("attempt timed out")
	// ErrSnoozed matches the errors that [Snooze] returns, so that hooks and middleware can tell them from failures.
	ErrSnoozed = errors.New("snoozed")
)

// InvalidError is something that cannot be: a name, a size, an option, a field of [Config] or
// [Workers], or a call that the queue's mode cannot keep, as a volatile queue knows no Priority and
// no Pause. Nothing was sent. It Is [consensus.ErrInvalid].
type InvalidError struct {
	What   string // "Lease"
	Reason string // "is negative"
}

// Error says what is wrong.
func (e *InvalidError) Error() string { return display.Text(e.What + " " + e.Reason) }

// Is reports whether target is consensus.ErrInvalid.
func (e *InvalidError) Is(target error) bool { return target == consensus.ErrInvalid }

// invalid returns an [*InvalidError] with a formatted reason.
func invalid(what, reason string, args ...any) error {
	return &InvalidError{What: what, Reason: fmt.Sprintf(reason, args...)}
}

// tooLarge returns an [*InvalidError] for a size above its limit.
func tooLarge(what string, size, most int) error {
	return invalid(what, "has %d bytes, at most %d are allowed", size, most)
}

// ledgerOnly is why a volatile queue refuses something. It is not ignored: who asks for an order,
// or for a task to be submitted once, relies on it.
const ledgerOnly = "needs a durable queue: only the ledger can keep it"

// Snooze, returned by a handler, hands the task back: it is ready again after d, and
// the attempt does not count.
func Snooze(d time.Duration) error {
	// By its delay a snooze is told from a task that is handed back untried, which ends no row of losses.
	return &outcome{end: snooze, delay: max(d, time.Nanosecond)}
}

// RetryAfter, returned by a handler, is a failed attempt whose next one follows
// after d instead of [Config].Backoff.
func RetryAfter(d time.Duration, err error) error { return &outcome{end: retry, delay: d, err: err} }

// Dead, returned by a handler, ends the task as failed: no further attempt can help.
func Dead(err error) error { return &outcome{end: dead, err: err} }

// Discard, returned by a handler, ends the task as not worth doing; it counts as done.
func Discard(err error) error { return &outcome{end: discard, err: err} }

// outcome is an error that tells the queue what to do with the task.
type outcome struct {
	end   ending
	delay time.Duration
	err   error
}

func (o *outcome) Error() string {
	if o.err == nil {
		return o.end.String()
	}
	return o.err.Error()
}

func (o *outcome) Is(target error) bool { return target == ErrSnoozed && o.end == snooze }

func (o *outcome) Unwrap() error { return o.err }
