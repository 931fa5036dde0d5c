package consensus

import "context"

// clientHost is what a Client needs from its node.
type clientHost interface {
	// Leader returns this node's replica while it serves as the leader, and otherwise nil.
	Leader() localLeader
	// Reader returns this node's replica if it has seen its own membership, and otherwise nil.
	Reader() localReader
	// Changed returns a channel that is closed when the replica starts, ends or changes its role.
	Changed() <-chan struct{}
	// Hash returns the genesis hash, which is zero until the node has a cluster.
	Hash() [hashBytes]byte
	// VoterNames returns the voters as far as the node knows them.
	VoterNames() []string
	// Why explains why there is no leader. It returns nil while one takes this node's calls.
	Why() error
	// Background runs fn on a goroutine that the node waits for, unless the node is closed.
	Background(fn func()) bool
	// RequireVersion implements [Client.RequireVersion].
	RequireVersion(ctx context.Context, need int) error
}

// driver has the methods with which a node runs its Client. They are not on Client, because package
// consensus publishes every exported method of that type.
type driver struct{ client *Client }

// Run keeps a link to the leader until ctx ends.
func (d driver) Run(ctx context.Context) { d.client.run(ctx) }

// Close ends every call.
func (d driver) Close() { d.client.close() }

// Linked reports whether a leader takes the client's calls.
func (d driver) Linked() bool { return d.client.linked() }

// WasLinked reports whether a leader has ever taken the client's calls.
func (d driver) WasLinked() bool { return d.client.served.Load() }

// Check ends l unless the node at its other end responds, and asks the voters who leads.
func (d driver) Check(ctx context.Context, l *remote) { d.client.doubt(ctx, l) }

// remoteLink returns the link to a leader on another node, or nil.
func (d driver) remoteLink() *remote {
	c := d.client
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
	if hinted, name, _ := l.client.compass.read(); hinted == term && name != l.client.cfg.Name {
		return term, name
	}
	return term, ""
}
