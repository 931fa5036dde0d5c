package consensus

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/internal/machine"
)

// errStopped is the answer of a replica that serves nothing more.
var errStopped = errors.New("consensus: the replica has stopped")

// errMoved ends a subscription that its watcher resumes at any voter.
var errMoved = errors.New("consensus: the subscription ended")

// EventResync is the Kind of the event that tells a route that events may have
// been lost: its owner asks for its waits and claims by Query.
const EventResync machine.EventKind = 0

// sink is where a voter's answers and events go: a stream, or the Client of the
// same node. answer and event only queue; flush lets go what was queued. None blocks.
type sink interface {
	answer(id uint64, v verdict, r *machine.Result)
	event(e *machine.Event)
	flush()
}

// proposal is a command and whom to answer.
type proposal struct {
	sink sink
	id   uint64
	op   machine.Op
	cmd  []byte
}

// localLeader is the replica of the client's own node during one term as the leader. No method blocks.
type localLeader interface {
	// Term returns the Raft term.
	Term() uint64
	// Done is closed when the leadership has ended and every proposal has been answered.
	Done() <-chan struct{}
	// Propose queues all of the commands, or none if the queue is full.
	Propose(batch ...proposal) bool
	// Read queues a linearizable read that is answered to s, unless the queue is full.
	Read(s sink, id uint64, q *machine.Query) bool
	// Route sends the events of these sessions to s.
	Route(s sink, ids ...machine.SessionID)
	// Drop removes all routes to s.
	Drop(s sink)
}

// localReader is the replica of the client's own node, as a voter or a standby. After errStopped,
// the client asks another node.
type localReader interface {
	// query makes a linearizable read.
	query(ctx context.Context, q *machine.Query) (machine.Result, error)
	// glance reads the local state if it is recent enough, and otherwise tries a linearizable read.
	glance(ctx context.Context, q *machine.Query, s Staleness) (sight, error)
	// watch starts a watch.
	watch(ctx context.Context, w watchRequest) (source, error)
	// copy returns a linearizable copy of the whole state.
	copy(ctx context.Context) (*Copy, error)
	// Behind reports whether the replica reaches the leader but has not caught up.
	Behind() bool
}
