package membership

import (
	"time"

	"github.com/hashicorp/memberlist"
)

// maxRumour leaves room in the packet of an answer for the news of members that it carries as well.
const maxRumour = 256

// rumours is who tells and hears what travels with the answers to probes.
type rumours struct {
	tell func() []byte
	hear func(from string, rumour []byte)
}

var _ memberlist.PingDelegate = (*gossip)(nil)

// Piggyback has a few bytes travel with each answer to a probe, for what changes too often to be a
// label: a new label is sent to all members, while this costs no packet. tell says what this node
// has to say now, 256 bytes at most; more, or none, is not sent. hear is given what another member said,
// if that member has announced the same [Note].Cluster as this node.
// A node probes one member in each probe interval, and all of them by turns. Neither function may
// block, and both may be called for a moment after Close. The last call counts; one with a nil
// function ends it.
func (l *List) Piggyback(tell func() []byte, hear func(from string, rumour []byte)) {
	if tell == nil || hear == nil {
		l.rumours.Store(nil)
		return
	}
	l.rumours.Store(&rumours{tell, hear})
}

// AckPayload is asked for each answer to a probe.
func (g *gossip) AckPayload() []byte {
	if r := g.list.rumours.Load(); r != nil {
		if b := r.tell(); len(b) <= maxRumour {
			return b
		}
	}
	return nil
}

// NotifyPingComplete takes the answer to a probe of ours.
func (g *gossip) NotifyPingComplete(n *memberlist.Node, _ time.Duration, payload []byte) {
	if i, err := incarnationOf(n.Name); err == nil {
		g.list.probeAnswered(i)
	}
	r := g.list.rumours.Load()
	if r == nil || len(payload) == 0 {
		return
	}
	if s, err := sightOf(n, true); err == nil && s.meta.note.Cluster == g.list.cluster() {
		r.hear(s.name, payload)
	}
}
