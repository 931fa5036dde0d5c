package client

import (
	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/version"
)

// A node that may have a replica checks its own requests, because that replica serves them without
// a peer's check. So a request is refused in the same way whichever node leads.

func (c *Client) checksItself() bool { return c.cfg.Access != nil && !c.cfg.NonVoter }

func (c *Client) permitted(r *permit.Request) error {
	if r == nil { // the replica has a better answer for a request that it does not know
		return nil
	}
	return denial(c.cfg.Access.Request(c.cfg.Access.Self(), r))
}

// permittedCommand checks a command. Of a batch, it replaces the parts that are denied.
func (c *Client) permittedCommand(cmd *command.Cmd) error {
	if !c.checksItself() {
		return nil
	}
	if cmd.Op.Batched() {
		cmd.DenyParts(func(part command.Cmd) string {
			if denied := c.cfg.Access.Request(c.cfg.Access.Self(), c.cfg.Access.Command(part, version.Oldest)); denied != nil {
				return outcome.DeniedText(denied)
			}
			return ""
		})
		return nil
	}
	return c.permitted(c.cfg.Access.Command(*cmd, version.Oldest))
}

func (c *Client) permittedQuery(q *command.Query) error {
	if _, lookup := permit.SessionLookup(q); lookup || !c.checksItself() {
		return nil
	}
	return c.permitted(c.cfg.Access.Query(*q))
}

func (c *Client) permittedWatch(topic command.Topic, name string) error {
	if !c.checksItself() {
		return nil
	}
	return c.permitted(c.cfg.Access.Watch(topic, name))
}

func (c *Client) permittedCopy() error {
	if !c.checksItself() {
		return nil
	}
	return denial(c.cfg.Access.Cluster(c.cfg.Access.Self(), permit.Backup))
}

// denial keeps a nil pointer from becoming an error.
func denial(e *consensus.DeniedError) error {
	if e == nil {
		return nil
	}
	return e
}
