package durable

import (
	"context"
	"sync/atomic"
	"time"
)

// leastSilence is how long a submit must have gone unanswered to say anything about the cluster.
const leastSilence = 100 * time.Millisecond

// silence notices that the cluster has stopped answering submits. Until it answers again, each command
// carries one submission. A caller that gives up then withdraws its own command, and learns whether that
// has left the node; the outcome of a shared command would be unknown. All others wait in the outbox.
type silence struct {
	answers atomic.Uint64 // so far
	missing atomic.Uint64 // the number of the answer that a command has waited for in vain
}

// lasts reports whether no answer has come since a command was sent that had to be given up.
func (s *silence) lasts() bool { return s.missing.Load() > s.answers.Load() }

// note records the end of a command. answers is what s.answers held when it began.
func (s *silence) note(ctx context.Context, err error, began time.Time, answers uint64) {
	switch {
	case err == nil:
		s.answers.Add(1)
	case ctx.Err() != nil && s.answers.Load() == answers && time.Since(began) >= leastSilence:
		s.missing.Store(answers + 1)
	}
}
