package transport

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/version"
)

const (
	// olderPeerLife is how long a refused member counts as running, unless it is met again. It must end, or the
	// new nodes of a deploy that stops all old ones could never bootstrap.
	olderPeerLife = 30 * time.Second

	maxOlderPeers = 16
)

// olderPeerError reports a peer whose build is older than the previous release, while this node knows of no cluster
// that has left that build behind. Its text must not begin with clusterIsAt, or the peer would take itself for
// locked out.
type olderPeerError struct {
	peer          Peer
	level, oldest int
	met           time.Time
}

func (e *olderPeerError) Error() string {
	return fmt.Sprintf("node %s has build level %d, and this build runs only beside level %d or higher: "+
		"deploy the releases in between first, or stop all nodes before you start this build", display.Quote(e.peer.Name), e.level, e.oldest)
}

func (e *olderPeerError) Is(target error) bool { return target == errVersion }

// OlderPeer returns an error with both ways out if this node has recently refused a member for its older build,
// and otherwise nil.
func (r *lastRefusal) OlderPeer() error {
	if older := r.runningOlderPeers(); len(older) > 0 {
		return older[len(older)-1]
	}
	return nil
}

// OlderPeerAddrs returns the addresses of those members that are to be dialed again, so that they go on counting.
func (r *lastRefusal) OlderPeerAddrs() (addrs []netip.AddrPort) {
	for _, e := range r.runningOlderPeers() {
		if time.Since(e.met) > olderPeerLife/3 {
			addrs = append(addrs, e.peer.Addr)
		}
	}
	return addrs
}

func (r *lastRefusal) runningOlderPeers() []*olderPeerError {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.older = slices.DeleteFunc(r.older, func(e *olderPeerError) bool { return time.Since(e.met) >= olderPeerLife })
	return slices.Clone(r.older)
}

func (r *lastRefusal) noteOlderPeer(older *olderPeerError) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.older = slices.DeleteFunc(r.older, func(e *olderPeerError) bool { return e.peer.Addr == older.peer.Addr })
	r.older = append(r.older[max(len(r.older)+1-maxOlderPeers, 0):], older)
}

// forgetOlderPeer is called for a peer that has a recent build, and may have replaced an older one.
func (r *lastRefusal) forgetOlderPeer(peer Peer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.older = slices.DeleteFunc(r.older, func(e *olderPeerError) bool { return e.peer.Addr == peer.Addr })
}

// checkNotOlder refuses a peer whose build is older than the previous release. A client is no sign of a cluster.
func (t *Transport) checkNotOlder(l *link) error {
	_, own := t.Versions()
	level, oldest := int(l.versions.newest), version.OldestFor(own)
	if level >= oldest {
		t.forgetOlderPeer(l.peer)
		return nil
	}

	older := &olderPeerError{peer: l.peer, level: level, oldest: oldest, met: time.Now()}
	if !l.client {
		t.noteOlderPeer(older)
	}
	if t.firstWarning(older.Error()) {
		t.log.Error("a node of an older release is refused", "err", older)
	}
	return older
}
