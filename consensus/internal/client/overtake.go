package client

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
)

// While answers are timely, all calls share one stream and one order. Once a call has been
// unanswered for a whole lookEvery, the link counts as congested, and calls about sessions and locks
// take its express lane (protocol 38). Those already sent are sent again there, which is harmless (L4).

const (
	// congestedFor is how long the express lane is used after the last late call.
	congestedFor = 5 * time.Second
	// maxSearched is the number of calls up to which a new release looks through them at once. With
	// more, it waits for the next review, which does that once for all releases.
	maxSearched = 256
)

// review runs every lookEvery while l is the link.
func (c *Client) review(l link) {
	c.warnOfBacklog()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.link != l {
		return
	}
	now := c.now()
	inUse := false
	for id, k := range c.calls {
		if id <= c.reviewed {
			c.congestedUntil = now + congestedFor
		}
		inUse = inUse || k.express
	}
	for _, k := range c.abandoned { // only its answer frees its room
		inUse = inUse || k.express
	}
	c.reviewed = c.last
	c.congested = now < c.congestedUntil && l.openExpress()
	if c.congested {
		c.promote(l)
	} else if now >= c.congestedUntil && !inUse {
		l.closeExpress()
	}
}

// promote moves the calls that may overtake to the express lane, in their order. c.mu is held.
func (c *Client) promote(l link) {
	var batch []*call
	var writes *flow.Precedence
	for _, k := range c.calls {
		if k.link != l || k.express || !k.prompt || (k.held != nil && !k.releases()) {
			continue
		}
		if k.releases() && writes == nil {
			writes = c.precedence()
		}
		if k.releases() && writes.Precedes(k.id, k.subject()) {
			continue
		}
		k.express = true
		if k.held != nil {
			c.unhold(k)
			batch = append(batch, k)
			continue
		}
		// With two copies under way, a refusal of one says nothing about the other (protocol 25).
		k.unsure = true
		batch = append(batch, &call{id: k.id, cmd: k.cmd, op: k.op, query: k.query})
	}
	sortCalls(batch)
	for _, k := range batch {
		k.sign()
	}
	l.takeExpress(batch...)
}

// overtakes reports whether a call that is being handed over takes the express lane. c.mu is held.
func (c *Client) overtakes(k *call) bool {
	if !c.congested || !k.prompt {
		return false
	}
	return !k.releases() || (len(c.calls)+len(c.abandoned) <= maxSearched && !c.precedence().Precedes(k.id, k.subject()))
}

func (k *call) releases() bool { return flow.Releases(k.op) }

// promptQuery reports whether a query has a short answer that a lease, a grant or readiness may
// depend on. Ready reads the empty key.
func promptQuery(q *command.Query) bool {
	return q.Kind == command.QueryWait || q.Kind == command.QuerySession || q.Kind == command.QueryVersion ||
		(q.Kind == command.QueryKey && q.Name == "")
}

// precedence returns the unanswered writes, which releases may have to stay behind. A write whose caller has
// stopped waiting precedes all of them: that caller may have gone on to unlock, and the write must not be applied
// under the next holder. c.mu is held.
func (c *Client) precedence() *flow.Precedence {
	p := flow.NewPrecedence()
	if c.strays {
		p.AddBeforeAll(0)
		return p
	}
	for id, k := range c.abandoned {
		if k.stray() {
			p.AddBeforeAll(id)
		}
	}
	for id, k := range c.calls {
		if k.line == flow.Prompt {
			continue
		}
		// Unlock ends the hold's context and sends the release before such a caller has woken up.
		if k.first != nil || k.ctx.Err() != nil {
			p.AddBeforeAll(id)
		}
		p.Add(id, k.subject())
	}
	return p
}

// subject returns what a command needs or ends. Client.mu is held.
func (k *call) subject() *flow.Subject { return k.named.Of(&k.unsigned, k.cmd) }
