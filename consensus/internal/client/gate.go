package client

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
)

const (
	gateTime  = time.Second // the least Target of a gate's window
	gateBytes = 16 << 20
	// gateCommands always pass, so that one is uploaded while the other is replicated.
	gateCommands = 2

	heldWarnAfter = 2 * time.Second
	heldWarnEvery = time.Minute
)

// gate holds back the commands of one line while the link has as many as the cluster applies in
// about a second. That keeps the leader's queue short for other nodes, and a command that is given
// up while it waits here has certainly not happened. Client.mu guards it.
type gate struct {
	window flow.Window
	queue  []*call // in order; calls that are no longer held are skipped
}

// Backlog describes the writes and task commands that a client holds back.
type Backlog struct {
	Calls int    // waiting now
	Bytes int    // of those calls
	Total uint64 // calls that have had to wait
}

// now reads the clock of the gates.
func (c *Client) now() time.Duration { return time.Since(c.epoch) }

// resetGates forgets what was held for a link or in flight on it. c.mu is held.
func (c *Client) resetGates() {
	for _, k := range c.calls {
		c.unhold(k)
		k.parcel = flow.Parcel{}
	}
	c.strays = c.strays || len(c.abandoned) > 0
	clear(c.abandoned)
	for line := range c.gates {
		c.gates[line] = gate{window: flow.Window{Target: max(gateTime, 2*c.cfg.Pace.ElectionTimeout()), Max: gateBytes}}
	}
}

// hold queues k and reports true, unless k may go to the link at once. A release takes no room,
// but stays behind the writes that are held. c.mu is held.
func (c *Client) hold(k *call) bool {
	g := &c.gates[k.line]
	switch {
	case k.releases():
		if g = &c.gates[flow.Writes]; len(g.queue) == 0 {
			return false
		}
	case k.line == flow.Prompt || k.inFlight(): // the latter was refused, and has kept its room
		return false
	case len(g.queue) == 0 && g.pass(k, c.now()):
		return false
	default:
		c.backlog.Calls++
		c.backlog.Bytes += len(k.cmd)
		c.backlog.Total++
	}
	k.held, k.heldAt = true, c.now()
	g.queue = append(g.queue, k)
	return true
}

func (c *Client) unhold(k *call) {
	if k.held && k.line != flow.Prompt {
		c.backlog.Calls--
		c.backlog.Bytes -= len(k.cmd)
	}
	k.held = false
}

// pass counts k as in flight if there is room for it.
func (g *gate) pass(k *call, now time.Duration) bool {
	if k.line == flow.Prompt {
		return true
	}
	if len(k.cmd) > g.window.Free(now) && g.window.Parcels() >= gateCommands {
		return false
	}
	k.parcel = g.window.Send(len(k.cmd), now)
	return true
}

// admit gives the link the held calls for which there is room. c.mu is held.
func (c *Client) admit(now time.Duration) {
	for line := range c.gates {
		g := &c.gates[line]
		var batch []*call
		for len(g.queue) > 0 && (!g.queue[0].held || g.pass(g.queue[0], now)) {
			if k := g.queue[0]; k.held {
				c.unhold(k)
				batch = append(batch, k)
			}
			g.queue[0], g.queue = nil, g.queue[1:]
		}
		if len(batch) > 0 {
			c.link.take(batch...)
		}
	}
}

// answered frees the room of a call that l has answered. c.mu is held.
func (c *Client) answered(l link, k *call, now time.Duration) {
	if k.inFlight() {
		c.gates[k.line].window.Done(k.parcel, now)
		k.parcel = flow.Parcel{}
	}
	// It went through the leader's queue of writes, behind whatever earlier links had left there.
	queued := k.line == flow.Writes || (k.releases() && !k.express)
	if queued && k.link == l && k.err == nil && k.result.Code != command.Invalid {
		c.strays = false
	}
}

// abandon takes note of a call that was given up. If the leader may still apply it, it keeps its
// room until the answer comes. c.mu is held.
func (c *Client) abandon(k *call) {
	c.strays = c.strays || (k.unsure && k.line != flow.Prompt)
	switch {
	case !k.inFlight():
	case k.link != nil && k.stage.Load() == left:
		c.abandoned[k.id] = k
	default:
		c.gates[k.line].window.Drop(k.parcel, c.now())
	}
	c.admit(c.now())
}

// inFlight reports whether k takes room in the window of its gate.
func (k *call) inFlight() bool { return k.parcel != flow.Parcel{} }

// longestHeld returns how long the oldest held call has waited. It drops the calls that are no
// longer held, which would keep their memory behind a call that cannot pass. c.mu is held.
func (c *Client) longestHeld(now time.Duration) (longest time.Duration) {
	for line := range c.gates {
		g := &c.gates[line]
		g.queue = slices.DeleteFunc(g.queue, func(k *call) bool { return !k.held })
		if len(g.queue) > 0 {
			longest = max(longest, now-g.queue[0].heldAt)
		}
	}
	return longest
}

// warnOfBacklog logs that writes have waited long, at most once in heldWarnEvery.
func (c *Client) warnOfBacklog() {
	c.mu.Lock()
	waited, backlog := c.longestHeld(c.now()), c.backlog
	c.mu.Unlock()
	if waited >= heldWarnAfter && c.warned.Allow("", heldWarnEvery) {
		c.cfg.Logger.Warn("consensus: writes are held back because the cluster applies them more slowly than this node makes them: "+
			"write less at once, or run 'clatter doctor' to see whether a voter is slow",
			"calls", backlog.Calls, "bytes", backlog.Bytes, "waited", waited.Round(time.Millisecond))
	}
}
