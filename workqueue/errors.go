package workqueue

import (
	"time"

	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// ledgerOnly is why a volatile queue refuses something. It is not ignored: who asks for an order,
// or for a task to be submitted once, relies on it.
const ledgerOnly = "needs a durable queue: only the ledger can keep it"

var (
	// ErrDuplicate reports that the unique key is taken; the id returned with it is that of the task that has it.
	ErrDuplicate = queuetype.ErrDuplicate
	// ErrFull reports that a queue has reached MaxReady, or that another bound of the
	// queues is reached: the text says which; nothing was submitted.
	ErrFull = queuetype.ErrFull
	// ErrNotFound reports a task that nobody knows: it never was, its retention has
	// passed, or the node that kept it is gone.
	ErrNotFound = queuetype.ErrNotFound
	// ErrCancelled is the cause of the end of a handler's ctx when its task was cancelled.
	ErrCancelled = queuetype.ErrCancelled
	// ErrDraining is the cause of the end of a handler's ctx when [Workers].Drain has passed, or
	// when its node leaves and cannot wait any longer. An error that it returns then does not count.
	ErrDraining = queuetype.ErrDraining
	// ErrTimeout is the cause of the end of a handler's ctx when its [Timeout], or that of [Config], has passed.
	ErrTimeout = queuetype.ErrTimeout
	// ErrSnoozed matches the errors that [Snooze] returns, so that hooks and middleware can tell them from failures.
	ErrSnoozed = queuetype.ErrSnoozed
	// ErrDead matches the errors that [Dead] returns, and a handler that returns or wraps it ends its task
	// likewise. So does the refusal of a result or a checkpoint, which no retry can cure.
	// The plain error of a last attempt does not match it, although its task dies too; see [Task].LastAttempt.
	ErrDead = executor.ErrDead
	// ErrDiscarded matches the errors that [Discard] returns, and a handler that returns or wraps it ends its task likewise.
	ErrDiscarded = executor.ErrDiscarded
	// ErrRetryAfter matches the errors that [RetryAfter] returns.
	ErrRetryAfter = executor.ErrRetryAfter
	// ErrNoQueue reports that the cluster has no durable queue of that name.
	ErrNoQueue = queuetype.ErrNoQueue
	// ErrInUse reports that a queue was not deleted; the text says what it still has.
	ErrInUse = queuetype.ErrInUse
	// ErrNoSchedule reports that the queue has no schedule of that name.
	ErrNoSchedule = queuetype.ErrNoSchedule
	// ErrNoRunner reports that no node has submitted a manual run of a schedule.
	ErrNoRunner = queuetype.ErrNoRunner
	// ErrStarted reports that a task cannot be changed because a worker has it.
	ErrStarted = queuetype.ErrStarted
	// ErrGroupEnded reports that a group has ended, or that its final task has failed.
	ErrGroupEnded = queuetype.ErrGroupEnded
)

// Snooze, returned by a handler, hands the task back: it is ready again after d, and
// the attempt does not count.
func Snooze(d time.Duration) error {
	// By its delay a snooze is told from a task that is handed back untried, which ends no row of losses.
	return &executor.OutcomeError{End: executor.Snooze, Delay: max(d, time.Nanosecond)}
}

// RetryAfter, returned by a handler, is a failed attempt whose next one follows
// after d instead of [Config].Backoff.
func RetryAfter(d time.Duration, err error) error {
	return &executor.OutcomeError{End: executor.Retry, Delay: d, Err: err}
}

// Dead, returned by a handler, ends the task as failed: no further attempt can help.
func Dead(err error) error { return &executor.OutcomeError{End: executor.Dead, Err: err} }

// Discard, returned by a handler, ends the task as not worth doing; it counts as done.
func Discard(err error) error { return &executor.OutcomeError{End: executor.Discard, Err: err} }
