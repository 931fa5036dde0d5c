package lease

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// Submission is a task that goes with a transaction. workqueue.InTx makes them.
type Submission struct {
	Queue string
	Task  command.TaskSpec

	Made time.Time // the delay and the deadline of Task count from it

	// Taken hears the task's id when the transaction has committed; it may be called again.
	Taken func(command.TaskID)
	// Refused makes an error of the queue's answer if that is why the transaction did nothing.
	Refused func(command.Result) error
	// Stripped, if not nil, is called if the transaction has no room for Task.Carry and drops it.
	Stripped func()
	// Unknown, if not nil, is called before the transaction or its Retry returns err, an unknown outcome. Each queue
	// is told once, with all its tasks.
	Unknown func(tasks []command.TaskSpec, err error)
}
