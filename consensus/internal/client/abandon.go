package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/seam/callctx"
)

// A call that is abandoned in a gate leaves nothing behind. One that the link has keeps its room until
// the link answers or skips it. Its answer then stays with the caller's error, and the session lets the
// cluster forget it. So the cluster keeps an answer for Retry only if the link was lost first.

// abandon takes note of a call that was given up. c.mu is held.
func (c *Client) abandon(k *call) {
	now := c.now()
	c.strays = c.strays || (k.unsure && k.line != flow.Prompt)

	switch {
	case k.inFlight() && k.link == nil: // it was refused, and waited for another try
		c.gates.Gate(k.gate()).Drop(k.parcel, now)
		c.admit(now)
	case k.inFlight():
		c.abandoned[k.id] = k
		if k.stage.Load() == left {
			c.gates.Gate(k.gate()).Abandon(k.since, now)
			k.awaited = outcome.ExpectLate(k.err)
		}
	case k.signer != nil && k.link != nil && k.stage.Load() == left: // a release, which takes no room
		c.abandoned[k.id] = k
	case k.line == flow.Writes || k.line == flow.Bulk || k.query:
		c.admit(now) // the calls behind a large one may fit
	}
}

// stray reports whether an abandoned call is a write that the leader may still apply.
func (k *call) stray() bool { return k.line != flow.Prompt && k.stage.Load() == left }

// settleAbandoned takes a reply for which no caller waits. c.mu is held.
func (c *Client) settleAbandoned(l link, r *protocol.Reply, now time.Duration) {
	k := c.abandoned[r.ID]
	if k == nil || k.link != l {
		return
	}
	if r.Verdict != protocol.Answered {
		c.dropAbandoned(k, now)
		return
	}

	delete(c.abandoned, r.ID)
	k.awaited.End(true)
	c.freeRoom(k, &r.Result, false, now)

	// These answers are not the command's own, so Retry asks the cluster again.
	code := r.Result.Code
	if code == command.Stale || code == command.NoSession || outcome.DeniedIn(&r.Result) != nil {
		return
	}
	if first := k.origin(); first.signer != nil && first.late == nil {
		first.late = new(first.orDenial(r.Result))
		first.signer.Answered(r.Result)
	}
}

// dropAbandoned forgets an abandoned call that the link has refused or skipped. c.mu is held.
func (c *Client) dropAbandoned(k *call, now time.Duration) {
	if c.abandoned[k.id] != nil {
		delete(c.abandoned, k.id)
		k.awaited.End(false)
		c.dropRoom(k, now)
	}
}

// lateAnswer returns the answer that has arrived after the caller of k had left, or nil.
func (c *Client) lateAnswer(k *call) *command.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	return k.late
}

// origin returns the call whose outcome k asks for, which is k unless it is a retry.
func (k *call) origin() *call { return cmp.Or(k.first, k) }

// unknown is the error of a call that may have reached the log.
func (c *Client) unknown(k *call, cause error) *consensus.UnknownError {
	first := k.origin()
	return outcome.Unanswered(cause, func(ctx context.Context) (command.Result, error) { return c.retry(ctx, first) })
}

// retry returns the outcome of a call that was given up.
func (c *Client) retry(ctx context.Context, k *call) (command.Result, error) {
	if late := c.lateAnswer(k); late != nil {
		return *late, denial(outcome.DeniedIn(late))
	}

	// unsure from the start, because the first attempt may be in the log: whatever refuses this one, it
	// can never end as if nothing had happened. Urgent, because a refusal for lack of room would say
	// so, and the error has its bytes in memory anyway.
	again := &call{
		cmd: callctx.Resent(ctx, k.cmd), size: k.size, issued: k.issued, op: k.op, line: k.line, prompt: k.prompt,
		first: k, urgent: true, unsure: true, done: make(chan struct{}),
	}
	r, err := c.send(ctx, again)

	// The first answer may have arrived meanwhile, and then the cluster may have forgotten it.
	if late := c.lateAnswer(k); late != nil {
		return *late, denial(outcome.DeniedIn(late))
	}
	if errors.Is(err, errNotApplied) { // the next attempt has another sequence
		return c.retry(ctx, k)
	}
	if err == nil && r.Code == command.Stale {
		err = c.unknown(again, fmt.Errorf("%w: its answer was given up", consensus.ErrOutcomeLost))
	}
	return r, err
}

// errLost is the cause of an outcome that went with its session.
var errLost = fmt.Errorf("%w: %w", consensus.ErrOutcomeLost, consensus.ErrSessionExpired)
