package doctor

import (
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/operator"
)

// lastingRepeats separates a loop that keeps restarting from the one round after which a process waits for room.
const lastingRepeats = time.Minute

// joinRepeats combines the series of two nodes, because a task may restart on another node each time.
func joinRepeats(a, b operator.Repeats) operator.Repeats {
	if a.Children == 0 {
		return b
	}
	if b.Children == 0 {
		return a
	}
	return operator.Repeats{Children: a.Children + b.Children, FirstAge: max(a.FirstAge, b.FirstAge), LastAge: min(a.LastAge, b.LastAge)}
}

// checkRepeats reports handlers that a refusal restarts after they have submitted tasks.
func (e *examination) checkRepeats(queue string, a attempts) {
	r := a.repeats
	if r.Children == 0 || a.idle {
		return
	}

	const action = "Make the handler save a cursor as its checkpoint, or give each child a OnceKey or a requestId that is the same in " +
		"every attempt; see docs/runbooks/full-cluster.md#writing-work-that-drains. A handler that keeps a cursor elsewhere needs no change."
	name, children := display.Quote(queue), display.Count(int(r.Children), "task")
	if r.FirstAge-r.LastAge < lastingRepeats {
		e.reportOn(a.subject, Note, "children_repeated", action,
			"Children of queue %s were repeated: a refusal restarted its handlers %s ago, after they had submitted %s.",
			name, display.Duration(r.LastAge), children)
		return
	}
	e.reportOn(a.subject, Warning, "children_repeated", action,
		"Children of queue %s are being repeated, %s so far: refusals keep restarting its handlers, most recently %s ago.",
		name, children, display.Duration(r.LastAge))
}
