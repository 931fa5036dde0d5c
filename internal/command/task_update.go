package command

import "github.com/clatter-go/clatter/internal/codec"

// UpdateTask changes a task that is unfinished and has no worker. NotFound: the queue has no such task.
// Conflict: it runs or is finished, and Body is its TaskResult.
type UpdateTask struct {
	Queue string
	ID    TaskID

	Payload []byte // unless it is empty, the task starts afresh with it

	Reschedule bool
	Delay      uint64 // ns of real time until it is ready
}

func (m *UpdateTask) Fields(k *codec.Coder) {
	k.String(&m.Queue)
	k.Uint64((*uint64)(&m.ID))
	k.Bytes(&m.Payload)
	k.Bool(&m.Reschedule)
	k.Uint64(&m.Delay)
}

// Debounce is the part of a TaskSpec by which it replaces the task that has its unique key. If that
// one runs or is finished, the key passes to a new task.
type Debounce struct {
	Replace  bool
	MaxDelay uint64 // ns after the first submit beyond which the task is not delayed; 0 is no limit
}

func (m *Debounce) Fields(k *codec.Coder) { k.Bool(&m.Replace); k.Uint64(&m.MaxDelay) }
