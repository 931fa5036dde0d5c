package sim

import "go.etcd.io/raft/v3/raftpb"

// appendAt identifies the appends that a leader sends one peer in one term after one index.
type appendAt struct{ peer, term, index uint64 }

// appendCheck requires that a leader sends the entries at a position again only after the peer has
// answered for that position. Otherwise copies pile up on a slow link.
type appendCheck struct {
	open map[appendAt]bool // sent with entries, and not answered
}

func (c *appendCheck) sent(w *world, m *raftpb.Message) {
	if m.GetType() != raftpb.MsgApp || len(m.GetEntries()) == 0 {
		return
	}
	if c.open == nil {
		c.open = map[appendAt]bool{}
	}
	at := appendAt{m.GetTo(), m.GetTerm(), m.GetIndex()}
	if c.open[at] {
		w.fail("node %x sends %x the entries after %d again in term %d, without an answer", m.GetFrom(), at.peer, at.index, at.term)
	}
	c.open[at] = true
}

// received takes any answer at or after a position for an answer to it: a rejection there says that
// the entries were lost.
func (c *appendCheck) received(m *raftpb.Message) {
	if m.GetType() != raftpb.MsgAppResp {
		return
	}
	for at := range c.open {
		if at.peer == m.GetFrom() && at.term == m.GetTerm() && (at.index <= m.GetIndex() || m.GetReject()) {
			delete(c.open, at)
		}
	}
}
