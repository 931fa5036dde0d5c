package stored

import (
	"context"

	"github.com/clatter-go/clatter/consensus/kv"
)

// Save writes a task to an outbox.
type Save func(context.Context, *Task) error

// Engine is the inside of a workqueue.Engine.
type Engine struct {
	Node string
	Ctx  context.Context   // ends when the node closes
	Go   func(func()) bool // runs a function that the node's Close waits for; false if it is closed

	// Submit adds a task to a transaction. Its OnceKey is left to the caller.
	Submit func(context.Context, *kv.Tx, *Task) error
}

// KeyError marks a refusal that does not concern the tasks of other fair keys.
type KeyError struct{ Err error }

func (e KeyError) Error() string { return e.Err.Error() }
func (e KeyError) Unwrap() error { return e.Err }
