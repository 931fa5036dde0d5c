package sim

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// appendAt identifies the appends that a leader sends one peer in one term after one index.
type appendAt struct{ peer, term, index uint64 }

// appendCheck requires that a leader sends the entries at a position again only after an answer of the
// peer. Otherwise copies pile up on a slow link.
type appendCheck struct {
	open     map[appendAt]bool // sent with entries, and not answered
	answered []uint64          // the peers whose answers this turn of the loop has taken
}

func (c *appendCheck) sent(w *world, m *raftpb.Message) {
	if m.GetType() != raftpb.MsgApp || len(m.GetEntries()) == 0 {
		return
	}
	if c.open == nil {
		c.open = map[appendAt]bool{}
	}
	at := appendAt{m.GetTo(), m.GetTerm(), m.GetIndex()}
	// Raft may have made the first copy before it took the answer, although both leave after it.
	if c.open[at] && !slices.Contains(c.answered, at.peer) {
		w.fail("node %x sends %x the entries after %d again in term %d, without an answer", m.GetFrom(), at.peer, at.index, at.term)
	}
	c.open[at] = true
}

// received takes any answer of a peer for an answer to all that it was sent. Raft goes back after a
// rejection, and also after the acknowledgement of an earlier probe.
func (c *appendCheck) received(m *raftpb.Message) {
	if m.GetType() != raftpb.MsgAppResp {
		return
	}
	c.answered = append(c.answered, m.GetFrom())
	for at := range c.open {
		if at.peer == m.GetFrom() && at.term == m.GetTerm() {
			delete(c.open, at)
		}
	}
}
