package sim

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// A Resume may leave holds in the backlog (protocol 2). Each must have its next token by the time the
// new process acquires it or the backlog is empty. No event reports that, so the checker queries the
// reference machine after each entry.

// awaitsHandover reports whether a hold of a resumed session has its old token and may still keep it.
func (c *checker) awaitsHandover(t *tenure) bool {
	o := c.owner(t, t.name)
	return o != nil && o.Token == t.token && hasBacklog(c.machine)
}

// handedOver returns the grants of a hold that must have its next tokens now.
func (c *checker) handedOver(t *tenure) (grants []grant) {
	for _, name := range c.locks.names(t) {
		o := c.owner(t, name)
		if o == nil {
			c.locks.unseen[name]++ // freed in this entry, before or after its handover
			continue
		}
		grants = append(grants, grant{name, o.Token, commandID{session: t.who.session}, o.Shared})
		if name == t.name {
			t.token = o.Token
		}
	}
	return grants
}

// deferredHandovers returns the grants of the holds that this entry took from the backlog.
func (c *checker) deferredHandovers(resumed []command.SessionInfo) (grants []grant) {
	c.deferred = slices.DeleteFunc(c.deferred, func(t *tenure) bool {
		switch {
		case slices.ContainsFunc(resumed, func(s command.SessionInfo) bool { return s.ID == t.who.session }):
			// Resumed again: inherited follows the new handover, and the old one may have drawn a token.
			for _, name := range c.locks.names(t) {
				c.locks.unseen[name]++
			}
		case c.orphaned(t.who) && c.awaitsHandover(t):
			return false
		default:
			grants = append(grants, c.handedOver(t)...)
		}
		return true
	})
	return grants
}
