package engine

import (
	"context"
	"fmt"
	"sync"

	"github.com/clatter-go/clatter/consensus/internal/bootstrap"
	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// maxVerified bounds the peers that a PeerGate remembers. Beyond it they are verified again.
const maxVerified = 4096

// PeerGate decides whether a peer belongs to the cluster of an Engine. It is for protocols
// whose messages do not name the cluster: the transport proves only the cluster name and
// the secret, which two clusters can share.
type PeerGate struct {
	engine *Engine

	mu sync.RWMutex
	// verified holds whether a peer is in the cluster. Neither this node nor a start of
	// another ever changes its cluster, so an entry stays true.
	verified map[transport.Peer]bool
}

// NewPeerGate returns a gate for the cluster of e.
func NewPeerGate(e *Engine) *PeerGate {
	return &PeerGate{engine: e, verified: map[transport.Peer]bool{}}
}

// Check returns nil only if both this node and p have a cluster and it is the same one. If gossip
// has not told p's cluster yet, Check asks p and waits up to a second. It needs no quorum.
// The error is a *[transport.RemoteError], so that a handler can return it.
func (g *PeerGate) Check(ctx context.Context, p transport.Peer) error {
	g.mu.RLock()
	ours, known := g.verified[p]
	g.mu.RUnlock()
	self := g.engine.cfg.Name
	if !known {
		own := g.engine.client.Genesis()
		if own == 0 {
			return &transport.RemoteError{Code: transport.Unavailable, Message: self + " has not joined a cluster yet"}
		}
		theirs, err := g.clusterOf(ctx, p)
		if err != nil {
			return &transport.RemoteError{Code: transport.Unavailable, Message: fmt.Sprintf("%s cannot verify the cluster of %s: %v", self, p.Name, err)}
		}
		ours = theirs == own
		g.remember(p, ours)
	}
	if !ours {
		return &transport.RemoteError{
			Code:    transport.Invalid,
			Message: fmt.Sprintf("%s and %s belong to different clusters of the same name and secret", self, p.Name),
		}
	}
	return nil
}

func (g *PeerGate) remember(p transport.Peer, ours bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.verified) >= maxVerified {
		clear(g.verified)
	}
	g.verified[p] = ours
}

// clusterOf returns the cluster of exactly that start of a node. It is never 0.
func (g *PeerGate) clusterOf(ctx context.Context, p transport.Peer) (uint64, error) {
	cfg := &g.engine.cfg
	for _, seen := range cfg.Roster.Peers() {
		if seen.Cluster != 0 && seen.Name == p.Name && seen.Boot == p.Boot && seen.Addr == p.Addr {
			return seen.Cluster, nil
		}
	}
	ctx, cancel := g.engine.requestContext(ctx)
	defer cancel()
	b, err := cfg.Transport.CallIf(ctx, p.Name, bootstrap.MethodGenesis, nil, func(_ context.Context, met transport.Peer) error {
		if met != p {
			return fmt.Errorf("another process has its name, at %v", met.Addr)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	var genesis founding.Genesis
	if err := wire.Unmarshal(b, &genesis); err != nil {
		return 0, err
	}
	return protocol.ClusterTag(genesis.Hash()), nil
}
