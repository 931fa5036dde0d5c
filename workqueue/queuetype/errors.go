package queuetype

import (
	"errors"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

var (
	// ErrDuplicate reports that the unique key is taken; the id returned with it is that of the task that has it.
	ErrDuplicate = errors.New("duplicate task")
	// ErrFull reports that a queue has reached MaxReady or a fair key its MaxReadyPerKey, or that another
	// bound of the queues is reached: the text says which; nothing was submitted.
	ErrFull = errors.New("queue is full")
	// ErrNotFound reports a task that nobody knows: it never was, its retention has
	// passed, or the node that kept it is gone.
	ErrNotFound = errors.New("task not found")
	// ErrCancelled is the cause of the end of a handler's ctx when its task was cancelled.
	ErrCancelled = errors.New("task cancelled")
	// ErrDraining is the cause of the end of a handler's ctx when workqueue.Workers.Drain has passed, or
	// when its node leaves and cannot wait any longer. An error that it returns then does not count.
	ErrDraining = errors.New("queue is draining")
	// ErrTimeout is the cause of the end of a handler's ctx when its workqueue.Timeout, or that of workqueue.Config, has passed.
	ErrTimeout = errors.New("attempt timed out")
	// ErrSnoozed matches the errors that workqueue.Snooze returns, so that hooks and middleware can tell them from failures.
	ErrSnoozed = errors.New("snoozed")
)

// InvalidError is something that cannot be: a name, a size, an option, a field of workqueue.Config or
// workqueue.Workers, or a call that the queue's mode cannot keep, as a volatile queue knows no Priority and
// no Pause. Nothing was sent. It Is [consensus.ErrInvalid].
type InvalidError struct {
	What   string // "Lease"
	Reason string // "is negative"
}

// Error says what is wrong.
func (e *InvalidError) Error() string { return display.Text(e.What + " " + e.Reason) }

// Is reports whether target is consensus.ErrInvalid.
func (e *InvalidError) Is(target error) bool { return target == consensus.ErrInvalid }

var (
	// ErrNoQueue reports that the cluster has no durable queue of that name.
	ErrNoQueue = errors.New("no such queue")
	// ErrInUse reports that a queue was not deleted; the text says what it still has.
	ErrInUse = errors.New("queue is in use")
	// ErrNoSchedule reports that the queue has no schedule of that name.
	ErrNoSchedule = errors.New("no such schedule")
	// ErrNoRunner reports that no node has submitted a manual run of a schedule.
	ErrNoRunner = errors.New("no node has submitted the run")
	// ErrStarted reports that a task cannot be changed because a worker has it.
	ErrStarted = errors.New("task has started")
	// ErrGroupEnded reports that a group has ended, or that its final task has failed.
	ErrGroupEnded = errors.New("group has ended")
)
