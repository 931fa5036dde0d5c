package durable

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// A handler's pause takes effect in the task table with the end of its attempt. Its node has claimed tasks ahead by
// then, and a request for more can overtake that end. So the node hands back every claim of the key that was given
// before the pause, whenever it arrives.

// keyPause is a pause that a hand has reported. hand.mu guards it.
type keyPause struct {
	unanswered int           // ends with a pause of this key
	lastClaim  command.Token // see command.FinishAnswer
}

// PauseKey has the end of a running attempt pause its task's fair key for at least d. It does not block, and
// ignores a job that is volatile or has no key.
func PauseKey(j *executor.Job, d time.Duration) {
	h := handOf(j)
	if h == nil || d <= 0 || j.Assigned.FairKey == "" {
		return
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if c := h.current(j); c != nil {
		c.pause = max(c.pause, d)
	}
}

// beginPause follows the report of an attempt's end. If that pauses its key, the claims of the key that wait on this
// node go back. h.mu is held.
func (h *hand) beginPause(c *claim, e command.End) {
	if e.PauseKey == 0 {
		return
	}

	key := c.job.Assigned.FairKey
	if h.pauses == nil {
		h.pauses, h.pausing = map[string]keyPause{}, map[command.Token]string{}
	}
	p := h.pauses[key]
	p.unanswered++
	h.pauses[key], h.pausing[e.Claim] = p, key

	var waiting []*claim
	for _, other := range h.claims {
		if other.stage == queued && other.job.Assigned.FairKey == key {
			waiting = append(waiting, other)
		}
	}
	slices.SortFunc(waiting, func(a, b *claim) int { return cmp.Compare(a.job.Claim, b.job.Claim) })
	for _, other := range waiting {
		h.handBack(other)
	}
}

// handBack ends a claim that no handler has had. h.mu is held.
func (h *hand) handBack(c *claim) {
	h.move(c, closed)
	h.report(command.End{ID: command.TaskID(c.job.Number), Claim: c.job.Claim, How: command.EndRelease, Unstarted: true})
}

// pauseAnswered notes the answer to an end, if that had a pause. h.mu is held.
func (h *hand) pauseAnswered(e *command.End, lastClaim command.Token) {
	if e.PauseKey == 0 {
		return
	}

	key := h.pausing[e.Claim]
	delete(h.pausing, e.Claim)
	p := h.pauses[key]
	h.pauses[key] = keyPause{p.unanswered - 1, max(p.lastClaim, lastClaim)}
}

// precedesPause reports whether a new claim may have been given before a pause of its key. h.mu is held.
func (h *hand) precedesPause(t *command.Assigned) bool {
	p, found := h.pauses[t.FairKey]
	return found && (p.unanswered > 0 || t.Claim <= p.lastClaim)
}

// forgetPauses drops the pauses that no further claim can precede. h.mu is held.
func (h *hand) forgetPauses() {
	maps.DeleteFunc(h.pauses, func(_ string, p keyPause) bool { return p.unanswered == 0 && p.lastClaim <= h.newest })
}
