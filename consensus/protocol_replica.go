package consensus

import (
	"errors"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/replica"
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
	line replica.Line
	cmd  []byte
}
