package consensus

import (
	"context"

	"github.com/clatter-go/clatter/internal/version"
)

// RequireVersion returns nil if the cluster has reached version need, and otherwise a
// *[VersionError]. It is for packages that build primitives, which call it before they use a
// feature of that version. It asks the cluster only while this node knows of no such version, and
// can then fail like [Client.Query].
func (c *Client) RequireVersion(ctx context.Context, need int) error {
	e := c.engine
	if need <= max(e.clusterVersion(), version.First) {
		return nil
	}
	have, err := e.readVersion(ctx)
	if err != nil || have >= need {
		return err
	}
	return &VersionError{Need: need, Have: have, Blockers: blockers(need, e.members(), e.knownSeats(), true)}
}

// remoteLink returns the link to a leader on another node, or nil.
func (c *Client) remoteLink() *remote {
	c.mu.Lock()
	defer c.mu.Unlock()
	l, _ := c.link.(*remote)
	return l
}

// leader returns the leader that has welcomed l. The welcome of a relayed link has only the term, so
// the name is "" until a hint about that term has arrived.
func (l *remote) leader() (term uint64, name string) {
	term = l.term.Load()
	if !l.relayed {
		return term, l.name
	}
	if hinted, name, _ := l.client.read(); hinted == term && name != l.client.engine.cfg.Name {
		return term, name
	}
	return term, ""
}
