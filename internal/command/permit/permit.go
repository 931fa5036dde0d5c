// Package permit says what a request does, so that its server can decide whether to allow it. It
// makes no decision itself and has no state.
//
// Every command, query and watch has an explicit description here. One that is unknown or cannot
// be decoded is an error, and the caller must refuse it.
package permit

import (
	"errors"

	"github.com/clatter-go/clatter/internal/command"
)

// ErrUnknown reports a request that cannot be decoded, or that this build does not know.
var ErrUnknown = errors.New("unknown or malformed request")

// Action is what a request does to a name or to the cluster. The values are public: package node
// exports them, and they appear in logs and metrics.
type Action string

// Actions on names.
const (
	Read   Action = "read"   // get, scan, watch, inspect
	Write  Action = "write"  // put, delete, acquire, campaign, add, take, submit, cancel, configure a queue
	Work   Action = "work"   // claim, steal and finish tasks
	Manage Action = "manage" // override other users: revoke, transfer, resize, set a limit, pause, purge
)

// Actions on the [Cluster].
const (
	Monitor Action = "monitor" // read summaries, status and the list of sessions
	Backup  Action = "backup"  // read the whole state
	Admin   Action = "admin"   // restore, compact, set limits, change Raft members, use others' sessions
	Vote    Action = "vote"    // be a voter or standby, which has the whole state and can forge any request
)

// Kind is a namespace. The values are public, like those of [Action].
type Kind string

// The namespaces of the state machine.
const (
	Cluster   Kind = "cluster" // has no names
	Key       Kind = "key"
	Lock      Kind = "lock"
	Election  Kind = "election"
	Semaphore Kind = "semaphore"
	Fence     Kind = "fence"
	Counter   Kind = "counter" // also ID generators
	Limiter   Kind = "limiter"
	Queue     Kind = "queue"
	OnceKey   Kind = "once_key" // the idempotency key of a command
)

// The primitives that are stored under reserved names. Only [Access.AppendLogical] returns them.
const (
	Barrier     Kind = "barrier" // also latches
	Once        Kind = "once"
	Saga        Kind = "saga"
	Service     Kind = "service"
	Coordinator Kind = "coordinator" // of two-phase commits
	Shard       Kind = "shard"       // a group of shards
)

// Access is one thing that a request does.
type Access struct {
	Action Action
	Kind   Kind
	Name   string
	Prefix bool // it concerns every name that begins with Name
}

// Role says why a request names a session.
type Role uint8

// The roles. Only the session's owner has a use for the first six.
const (
	Sender    Role = 1 + iota // the command runs under it
	Renewed                   // it is one of the sessions of a KeepAlive
	Guard                     // a hold of it guards the command
	Lineage                   // a hold of it is in the context of an Acquire
	Ephemeral                 // a key is to end with it
	Queried                   // its state, waits or claims are read
	Ended                     // EndSession ends it
	Resumed                   // Resume takes it over, if the command's proof opens it
	Recipient                 // it is offered a task of the sender's, if it wants one of that queue
)

// Own reports whether a well-behaved sender names only its own sessions in this role.
func (r Role) Own() bool { return r <= Queried }

// Session is a session that a request names. Its ID is never 0.
type Session struct {
	ID   command.SessionID
	Role Role
}

// Request describes a command, a query or a watch. Its lists may have duplicates.
type Request struct {
	Op    command.Op        // of a command, else 0
	Query command.QueryKind // of a query, else 0

	Accesses []Access
	Sessions []Session

	// Tasks are the tasks that submitted ones wait for. They may be in any queue, and the sender
	// learns whether they succeed.
	Tasks []command.TaskID

	// Opens is set for OpenSession and Resume. The session will belong to Node, and a nonzero Origin
	// ends the sessions of earlier boots with the same Origin, whichever node has them.
	Opens  bool
	Node   string
	Origin uint64

	// Releases is set if the request only gives up or asks about a hold, wait or claim of its own session.
	// It is safe to allow whatever its Accesses are, and refusing it would leave a lock taken.
	Releases bool

	pinned      uint8 // see Pinned
	maxAccesses int   // 0 for no limit
	unknown     bool  // a part has a number that this build does not know, or there are too many
}

func (r *Request) name(a Action, k Kind, name string) { r.add(Access{a, k, name, false}) }

func (r *Request) prefix(a Action, k Kind, prefix string) { r.add(Access{a, k, prefix, true}) }

func (r *Request) cluster(a Action) { r.add(Access{Action: a, Kind: Cluster}) }

func (r *Request) add(a Access) {
	if r.maxAccesses > 0 && len(r.Accesses) == r.maxAccesses {
		r.unknown = true
		return
	}
	r.Accesses = append(r.Accesses, a)
}

func (r *Request) session(id command.SessionID, role Role) {
	if id != 0 {
		r.Sessions = append(r.Sessions, Session{id, role})
	}
}

func (r *Request) space(s command.Space) Kind {
	switch s {
	case command.SpaceLock:
		return Lock
	case command.SpaceElection:
		return Election
	case command.SpaceSemaphore:
		return Semaphore
	case command.SpaceFence:
		return Fence
	}
	r.unknown = true
	return ""
}

func (r *Request) result() (Request, error) {
	if r.unknown {
		return Request{}, ErrUnknown
	}
	return *r, nil
}
