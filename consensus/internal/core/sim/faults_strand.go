package sim

import "slices"

// strandLeader cuts off a leader with one other node and one client, and stops the ticks of both nodes
// so that neither notices. If the rest has a quorum, it elects a leader and writes while the client
// still reads from the old side (P1).
func (f *faults) strandLeader() bool {
	w := f.w
	at := slices.IndexFunc(w.nodes, func(n *node) bool { return n.up() && n.rep.Serving() })
	if at < 0 || len(w.nodes) == 1 {
		return false
	}
	reader := w.clients[w.rnd.IntN(len(w.clients))]
	leader, follower := w.nodes[at], w.nodes[reader.another(at)]
	f.strand(leader, follower, reader)
	f.later(w.between(2, 6)*electionTicks*w.tick, func() {
		leader.timeless, follower.timeless = false, false
		w.net.heal(false)
	})
	return true
}

func (f *faults) strand(leader, follower *node, reader *client) {
	f.w.note("strand", leader.at, uint64(follower.at), uint64(reader.at))
	side := make([]bool, len(f.w.net.links))
	side[leader.at], side[follower.at], side[reader.at] = true, true, true
	f.w.net.split(side)
	leader.timeless, follower.timeless = true, true
}
