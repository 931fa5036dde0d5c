// Package observe defines the hooks that report what a node does, in the manner of
// net/http/httptrace. Set them in node.Config.Hooks. The module
// github.com/clatter-go/clatter/node/otelclatter implements them for OpenTelemetry.
//
// # Rules
//
//   - A hook is called when something begins, on the goroutine of the caller, and returns a
//     function, done, for the end. Each done is called exactly once, also after the loss of a lease,
//     a panic and Close. Several Hooks are begun in order and ended in reverse order.
//   - Only values are taken from a returned context. Its deadline and cancellation are ignored,
//     so a hook cannot detach work from the end of its lease. A nil context changes nothing.
//   - Hooks are called concurrently. None runs on the Raft loop or in the state machine. A panic in
//     a hook is recovered and logged.
//   - A slow hook delays its caller. Lost holds and leader changes are reported from separate
//     goroutines, after contexts are cancelled, so a blocked hook cannot extend a lease.
//   - Hooks see names, never values or payloads.
package observe

import (
	"context"
	"strconv"
	"time"
)

// Hooks are told what a node does. Each may be nil, and so may the done that it returns.
type Hooks struct {
	// Call covers one command or read sent to the cluster, with its retries. The error is nil if the
	// cluster answered, even with a refusal. Lease renewals are calls too: a hook that blocks them
	// makes the node lose its sessions.
	Call func(context.Context, Call) (done func(error))

	// Wait covers the acquisition of a lock, permits or a leadership, whether or not it has to
	// wait. The calls that it makes get the values of the returned context.
	Wait func(context.Context, Lock) (_ context.Context, done func(token uint64, err error))

	// Hold covers the time from the grant until the hold is released or lost. The returned context
	// supplies values to the hold's Context and to the function under Do or Run. The cause is that of
	// the hold's context: lock.ErrReleased after Unlock. A nested reentrant hold calls no hook.
	Hold func(context.Context, Lock) (_ context.Context, done func(cause error))

	// Submit covers a Submit, a SubmitAll or a cron tick. The id is that of the first task. With
	// InTx it ends when the task joins the transaction, without an id.
	Submit func(context.Context, Task) (_ context.Context, done func(id string, err error))

	// Attempt covers one attempt of a task, outside all middleware, or a reservation until it is
	// settled or lost. The returned context supplies values to the handler.
	Attempt func(context.Context, Task) (_ context.Context, done func(error))

	// Leader reports a change of the Raft leader. Changes that happen while it runs collapse into
	// the newest.
	Leader func(Leader)
}

// Call is a command or read sent to the cluster.
type Call struct {
	Op   string // "txn", "acquire", "renew", "read", ...
	Site string // that decides the call (package site); "" for this cluster
}

// Kind says what is acquired.
type Kind uint8

// The kinds of Lock.
const (
	Mutex     Kind = iota // an exclusive lock
	Read                  // the shared side of an RWMutex
	Semaphore             // permits of a semaphore
	Election              // a leadership
)

// String returns "mutex", "read", "semaphore" or "election".
func (k Kind) String() string {
	if k > Election {
		return "Kind(" + strconv.Itoa(int(k)) + ")"
	}
	return [...]string{"mutex", "read", "semaphore", "election"}[k]
}

// Lock is a lock, semaphore or election that is awaited or held.
type Lock struct {
	Kind  Kind
	Name  string // of several locks taken together, the first in sorted order
	Token uint64 // 0 while waiting
	Class string // its label in the built-in metrics; see node.Config.Class
	Node  string // the node that waits or holds
}

// MaxCarry is the limit of an encoded [Task].Carry: its keys and values, and a length of one or
// two bytes for each.
const MaxCarry = 1 << 10

// Task is a task that is submitted or attempted.
type Task struct {
	Queue, ID string    // ID is empty in Submit
	Count     int       // tasks of a Submit; 1 in Attempt
	Attempt   int       // 1 is the first; 0 in Submit
	Stolen    bool      // as workqueue.Task.Stolen
	Submitted time.Time // zero in Submit
	Node      string    // the node that submits or runs it

	// Carry travels with the task. A Submit hook may add to it before it returns, and Attempt reads
	// it; there it is nil if the task has none. It is dropped as a whole, and the task is submitted
	// without it, if it exceeds [MaxCarry].
	Carry map[string]string
}

// Leader is the Raft leader as one node sees it.
type Leader struct {
	Name string // "" for none
	Term uint64
	Node string // the node that sees it
}
