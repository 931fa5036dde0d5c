package check

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

const (
	MaxName    = 256      // bytes, also of a key
	MaxPayload = 1 << 20  // and of all payloads of a SubmitAll
	MaxResult  = 64 << 10 // and of a checkpoint
	MaxText    = 4 << 10  // of an error or a reason; what is longer is cut
)

// NotDurableID is the reason for refusing an ID, which is its argument.
const NotDurableID = "names %.80q, which is no task of a durable queue"

// Text applies the rules for names of queues, unique keys and order keys.
func Text(what, s string) error {
	called := what + " " + display.Quote(s)
	switch {
	case s == "":
		return Invalid(what, "is empty")
	case len(s) > MaxName:
		return TooLarge(called, len(s), MaxName)
	case !utf8.ValidString(s):
		return Invalid(called, "is not UTF-8")
	// Names appear in logs, errors and pages, where a control character could forge a line.
	case strings.ContainsFunc(s, unicode.IsControl):
		return Invalid(called, "has control characters")
	}
	return nil
}

// Invalid returns an [*queuetype.InvalidError] with a formatted reason.
func Invalid(what, reason string, args ...any) error {
	return &queuetype.InvalidError{What: what, Reason: fmt.Sprintf(reason, args...)}
}

// Unit turns a result of package duration into an [*queuetype.InvalidError], or nil.
func Unit(what string, err error) error {
	if err == nil {
		return nil
	}
	return Invalid(what, "%v", err)
}

// StoreElsewhere is the advice for a value that is too large.
const StoreElsewhere = "store it elsewhere and pass a reference"

// SplitBatch is the advice for a batch of tasks that is too large.
const SplitBatch = "submit it in smaller parts"

// AboveMaxReady is the error of a batch that would not fit even an empty queue.
func AboveMaxReady(tasks, maxReady int) error {
	return fmt.Errorf("%w: the batch has %d tasks, and MaxReady is %d; %s, or raise MaxReady", queuetype.ErrFull, tasks, maxReady, SplitBatch)
}

// TooLarge returns an [*queuetype.InvalidError] for a size above its limit.
func TooLarge(what string, size, most int) error {
	return Invalid(what, "has %d bytes, at most %d are allowed", size, most)
}

// Finished is the error of a call that needs an unfinished task.
func Finished(state string) error {
	return fmt.Errorf("%w among the unfinished: it is %s", queuetype.ErrNotFound, state)
}

// Truncate cuts s to n bytes of valid UTF-8.
func Truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return strings.ToValidUTF8(s[:n], "")
}
