package transport

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/transport/internal/identity"
)

// trustGrace is how long a connection stays open after its peer was found to share no secret with
// this node. A peer that is given the same change a moment later loses nothing.
const trustGrace = 3 * time.Second

// SetSecrets replaces [Config].Secrets. Handshakes, gossip and beacons use the new ones at once.
// A connection stays open, with its streams, if its peer holds one of them, and is otherwise closed
// within 5 s. After an error the secrets are unchanged.
func (t *Transport) SetSecrets(secrets [][]byte) error {
	t.rotating.Lock()
	defer t.rotating.Unlock()
	err := checkSecrets(secrets)
	if err == nil {
		err = t.id.SetSecrets(secrets)
	}
	if err == nil {
		err = t.gossip.sealer.SetSecrets(secrets)
	}
	if err != nil {
		return fmt.Errorf("set secrets: %w", err)
	}
	t.rotations.Add(1)
	return nil
}

// trust is what keeps a connection open when the secret of its handshake is removed. After each change
// of secrets, and in reply to the first such frame, an end sends a frameProof for all that it holds.
type trust struct {
	proofs atomic.Pointer[[]byte] // the peer's last frameProof

	// Of the sweeper alone.
	sent          bool
	sentFor       uint64 // Transport.rotations at that time
	checkedFor    uint64
	checkedProofs *[]byte
	lost          time.Time // since when the peer shares no secret; zero while it does
}

func (tr *trust) receive(payload []byte) {
	proofs := bytes.Clone(payload)
	tr.proofs.Store(&proofs)
}

// renewTrust proves this node's secrets to the peer when that is due, and closes the connection of a
// peer that has shown none of them for trustGrace.
func (l *link) renewTrust() {
	tr, rotations, proofs := &l.trust, l.t.rotations.Load(), l.trust.proofs.Load()
	if rotations != tr.sentFor || (proofs != nil && !tr.sent) {
		if ours, err := l.t.id.Prove(l.conn.ConnectionState().TLS, l.dialed); err == nil && l.send(frameProof, ours) {
			tr.sent, tr.sentFor = true, rotations
		}
	}
	if rotations != tr.checkedFor || proofs != tr.checkedProofs {
		tr.checkedFor, tr.checkedProofs = rotations, proofs
		var theirs []byte
		if proofs != nil {
			theirs = *proofs
		}
		if l.t.id.Trusts(l.conn.ConnectionState().TLS, l.dialed, theirs) {
			tr.lost = time.Time{}
		} else if tr.lost.IsZero() {
			tr.lost = time.Now()
		}
	}
	if tr.lost.IsZero() || time.Since(tr.lost) < trustGrace {
		return
	}
	if l.t.firstWarning(fmt.Sprint("secret ", l.peer.Name, rotations)) {
		l.t.log.Warn("a peer is disconnected because it has none of this node's current secrets", "peer", l.peer.Name)
	}
	_ = l.conn.CloseWithError(connIdentity, "") // fails only if it is closed already
}

// ExplainRefusal asks the node at addr, whose handshake has ended in [ErrIdentity], what differs. It
// returns a sentence about that node without its subject, or "" if there is no answer. Only a holder of one of that
// node's secrets learns anything from the exchange.
func (t *Transport) ExplainRefusal(ctx context.Context, addr netip.AddrPort) string {
	ctx, cancel := context.WithTimeout(ctx, lag.Stretch(t, dialTimeout))
	defer cancel()
	inquiry := t.id.Inquire()
	t.inquire(ctx, addr, inquiry.Client(protocol))
	switch found := inquiry.Result(); {
	case found == identity.OtherSecret:
		return "has a different secret"
	case found == identity.OtherCluster:
		return fmt.Sprintf("has the same secret, but its cluster name is not %q", t.cfg.Cluster)
	case found == identity.Neither && t.cfg.TLS != nil:
		return "has the same secret and cluster name, so the TLS certificates or settings do not match, or a certificate has expired"
	case found == identity.Neither:
		return "accepts this node's secret and cluster name, but has TLS set or uses a first secret that this node lacks"
	}
	return ""
}
