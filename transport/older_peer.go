package transport

import (
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/hidden"
	"github.com/clatter-go/clatter/internal/version"
)

// olderPeerLife is how long a refused member counts as running. It exceeds the longest pause between two dials of a
// seed. It must end, or the new nodes of a deploy that stops all old ones could never bootstrap.
const olderPeerLife = 30 * time.Second

// olderPeerError reports a peer whose build is older than the previous release, while this node knows of no cluster
// that has left that build behind. Its text must not begin with clusterIsAt, or the peer would take itself for
// locked out.
type olderPeerError struct {
	node          string
	level, oldest int
	met           time.Time
}

func (e *olderPeerError) Error() string {
	return fmt.Sprintf("node %s has build level %d, and this build runs only beside level %d or higher: "+
		"deploy the releases in between first, or stop all nodes before you start this build", display.Quote(e.node), e.level, e.oldest)
}

func (e *olderPeerError) Is(target error) bool { return target == errVersion }

// OlderPeer returns an error with both ways out if this node has recently refused a member for its older build,
// and otherwise nil.
func (r *lastRefusal) OlderPeer() error {
	if e := r.olderPeer.Load(); e != nil && time.Since(e.met) < olderPeerLife {
		return e
	}
	return nil
}

// checkNotOlder refuses a peer whose build is older than the previous release. A client is no sign of a cluster.
func (t *Transport) checkNotOlder(l *link) error {
	_, own := t.Versions()
	level, oldest := int(l.versions.newest), version.OldestFor(own)
	if level >= oldest {
		return nil
	}

	older := &olderPeerError{node: l.peer.Name, level: level, oldest: oldest, met: time.Now()}
	if !l.client {
		hidden.Of(&t.hiddenRefusal).olderPeer.Store(older)
	}
	if t.firstWarning(older.Error()) {
		t.log.Error("a node of an older release is refused", "err", older)
	}
	return older
}
