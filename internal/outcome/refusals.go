package outcome

import (
	"fmt"
	"math"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
)

// AnyAge is the MaxAge of a read that may be as old as it likes.
const AnyAge = time.Duration(math.MaxInt64)

// StaleError reports a read that may be old, but not as old as the replicas it has asked,
// which are out of touch with the leader. It Is [ErrStale].
type StaleError struct {
	// Age is how old the newest of them can be at most. [AnyAge] means that it has not been
	// in touch since its start.
	Age     time.Duration
	MaxAge  time.Duration // what was asked for
	Rev     command.Rev   // of its state
	AtLeast command.Rev   // what was asked for
}

// Error says how old the state is and what was asked for.
func (e *StaleError) Error() string {
	if e.Rev < e.AtLeast {
		return fmt.Sprintf("%v: it is at revision %d, and %d was asked for", ErrStale, e.Rev, e.AtLeast)
	}
	if e.Age == AnyAge {
		return fmt.Sprintf("%v: it has not been in touch since its start, and %v was asked for", ErrStale, e.MaxAge)
	}
	return fmt.Sprintf("%v: it may be %v old, and %v was asked for", ErrStale, e.Age.Round(time.Millisecond), e.MaxAge)
}

// Is makes the error an ErrStale.
func (e *StaleError) Is(target error) bool { return target == ErrStale }

// SeatError says why a change of who votes or leads was refused. What the order had
// changed until then stands, and is safe.
type SeatError struct {
	Order  string // promote, demote, remove, transfer or decommission
	Node   string
	Reason string
}

// Error says what was refused, and why.
func (e *SeatError) Error() string {
	return fmt.Sprintf("%s %s: refused: %s", e.Order, display.Text(e.Node), display.Text(e.Reason))
}

// DamagedError reports a file of the directory that is not what was written. A file
// with one checksum for all of it is damaged at byte 0: nobody knows where.
type DamagedError struct {
	File   string
	Offset int64
	Reason string

	cause error // of the log, which knows more of what to do
}

// Unwrap returns the error of the log or the snapshot, nil for the identity.
func (e *DamagedError) Unwrap() error { return e.cause }

// Error names the file and what to do.
func (e *DamagedError) Error() string {
	if e.cause != nil {
		return e.cause.Error()
	}
	return fmt.Sprintf("%s is damaged at byte %d (%s): the disk lost what this node had promised; keep the directory, check its disk and mount, and run 'clatter doctor' before you replace this node", e.File, e.Offset, e.Reason)
}

// NewDamagedError returns an error that wraps cause and has its text.
func NewDamagedError(file string, offset int64, reason string, cause error) *DamagedError {
	return &DamagedError{File: file, Offset: offset, Reason: reason, cause: cause}
}
