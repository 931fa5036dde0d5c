package explore

import (
	"errors"

	"github.com/clatter-go/clatter/internal/forming"
)

// This file has the steps by which groups start and grow.

// starts offers the steps that nodes take before more time passes.
func (m *model) starts(try attempt) {
	for side := range uint8(2) {
		gossip := m.gossip(side)
		fresh := gossip & m.in(0)
		if fresh.size() >= m.expect && gossip&^fresh&m.listed() == 0 {
			if _, err := forming.Decide(m.bootstrapEvidence(fresh)); err == nil {
				try("bootstrap", fresh, func(m *model) { m.bootstrap(fresh) })
			}
		}
		for g := uint8(1); g <= m.born; g++ {
			if members := gossip & m.in(g); members != 0 && fresh != 0 {
				try("join the group of "+name(members.first()), fresh, func(m *model) { m.follow(fresh, m.newest(members)) })
			}
		}
	}
	for g := uint8(1); g <= m.born; g++ {
		led := m.led(g)
		if led == 0 {
			continue
		}
		try("replicate", led, func(m *model) { m.replicate(g) })
		if i := m.leader(g); m.groups[g].origin == 0 && m.reachesStore(i) {
			if _, err := forming.Decide(forming.Evidence{Claim: m.claimEvidence(i), Lease: duration(m.ownLease())}); err == nil {
				try("take the store", led, func(m *model) { m.restore(g) })
			}
		}
	}
	m.censuses(func(heir int, nodes set, start forming.Start, err error) {
		if err == nil && (!m.storeIsForeign(heir) || !m.hasState(heir)) {
			try("re-form around "+name(heir), nodes, func(m *model) { m.reform(heir, nodes, start) })
		}
	})
}

// newGroup returns the number of a group that begins now.
func (m *model) newGroup() uint8 {
	if m.born == maxGroups {
		m.broken = "groups keep starting"
		return m.born
	}
	m.born++
	return m.born
}

// found makes a new cluster of nodes.
func (m *model) found(nodes set) uint8 {
	g := m.newGroup()
	m.groups[g] = group{cluster: g, voters: uint8(m.expect - (m.expect+1)%2)}
	seats := m.groups[g].voters
	for i := range nodes.all() {
		n := &m.node[i]
		n.group, n.replica, n.votes, n.waited = g, true, seats > 0, 0
		seats -= min(seats, 1)
	}
	return g
}

func (m *model) bootstrap(nodes set) {
	m.checkBootstrap(nodes)
	g := m.found(nodes)
	if !m.store {
		m.groups[g].origin, m.groups[g].generation = g, 1
	}
	m.replicate(g)
}

// follow makes nodes clients in the group of a peer.
func (m *model) follow(nodes set, peer int) {
	from, view := m.node[peer], m.view[peer]
	for i := range nodes.all() {
		m.node[i].group, m.node[i].leaderless, m.node[i].waited, m.view[i] = from.group, from.leaderless, 0, view
	}
}

// forget takes the Raft ID and the cluster from a node.
func (m *model) forget(i int) {
	n := m.node[i]
	m.node[i], m.view[i] = node{up: n.up, side: n.side, addr: n.addr, listed: n.listed}, [maxNodes]member{}
	for j := range m.nodes {
		m.view[j][i].current = false
	}
}

// replicate brings the nodes that the leader of g reaches up to date, and lets them replace lost voters.
func (m *model) replicate(g uint8) {
	gr, leader := &m.groups[g], m.leader(g)
	for i := range m.awake(m.node[leader].side).all() {
		if own := m.groups[m.node[i].group]; !m.node[i].replica && own.cluster == gr.cluster && own.epoch < gr.epoch {
			m.node[i].group = g // a client follows the higher term
		}
	}
	led := m.led(g)
	voters := led & m.votersOf(g)
	for i := range led.all() {
		if voters.size() < m.expect-(m.expect+1)%2 {
			voters |= 1 << i
		}
	}
	view := m.view[leader]
	if voters.size() >= int(gr.voters) {
		view, gr.voters = [maxNodes]member{}, uint8(voters.size())
		for i := range m.nodes {
			if m.node[i].group == g {
				m.node[i].votes = voters.has(i)
			}
		}
	}
	for i := range led.all() {
		if n := m.node[i]; n.votes || !view[i].votes {
			view[i] = member{addr: n.addr, votes: n.votes, current: true}
		}
	}
	index := m.node[leader].index
	if view != m.view[leader] && gr.origin != 0 {
		index = m.nextIndex()
	}
	for i := range led.all() {
		n := &m.node[i]
		n.replica, n.index, m.view[i] = true, index, view
		n.generation = uint8(m.lineage(g, n.generation).Merge(m.lineage(g, gr.generation)).Generation)
	}
}

func (m *model) nextIndex() uint8 {
	return max(m.node[m.newest(1<<m.nodes-1)].index, m.backupIndex) + 1
}

// restore gives the first state to a group that has waited for the store.
func (m *model) restore(g uint8) {
	m.checkTakeover(m.leader(g))
	gr := &m.groups[g]
	gr.origin = g
	if m.backup != 0 {
		gr.origin, gr.continues = m.groups[m.claim].origin, m.groups[m.claim].cluster
	}
	index := m.nextIndex()
	for i := range m.led(g).all() {
		m.node[i].index = index
	}
	m.takeStore(g)
}

// takeStore follows Archiver.takeOver.
func (m *model) takeStore(g uint8) {
	gr := &m.groups[g]
	gr.generation, gr.rival = max(gr.generation, m.groups[m.claim].generation+1), 0
	if gr.generation > 3*maxGroups {
		m.broken = "groups keep taking the store from each other"
	}
	m.claim, m.released = g, false
	m.replicate(g)
	m.writeClaim(g)
}

// censuses follows Engine.decide for each node that has no leader and could be chosen.
func (m *model) censuses(result func(i int, nodes set, start forming.Start, err error)) {
	if m.durable {
		return
	}
	for side := range uint8(2) {
		for rest := m.awake(side) &^ m.in(0); rest != 0; {
			cluster := m.groups[m.node[rest.first()].group].cluster
			nodes := rest & m.where(func(n *node) bool { return m.groups[n.group].cluster == cluster })
			rest &^= nodes
			var reports []forming.Report
			for i := range nodes.all() {
				if m.led(m.node[i].group).has(i) || (!m.node[i].replica && i != nodes.first()) {
					continue
				}
				if reports == nil {
					seeds := m.seeds()
					for j := range nodes.all() {
						reports = append(reports, m.report(j, seeds))
					}
				}
				start, err := m.decide(i, reports)
				result(i, nodes, start, err)
			}
		}
	}
}

var (
	errStore   = errors.New("the store fails")
	errNotHeir = errors.New("another node is about to continue the cluster")
)

func (m *model) decide(i int, reports []forming.Report) (forming.Start, error) {
	e := forming.Evidence{Nodes: reports, Lease: duration(m.ownLease()), Waited: duration(max(m.node[i].waited, 1) - 1)}
	if m.reachesStore(i) {
		e.Claim = m.claimEvidence(i)
	} else if m.store {
		return forming.Start{}, errStore
	}
	start, err := forming.Decide(e)
	if start.Heir != "" && start.Heir != name(i) {
		err = errNotHeir
	}
	return start, err
}

// storeIsForeign reports whether another cluster has taken the store. lossStore.Continue then continues no state.
func (m *model) storeIsForeign(heir int) bool {
	return m.claim != 0 && m.groups[m.claim].cluster != m.groups[m.node[heir].group].cluster
}

// reform follows Engine.revive.
func (m *model) reform(heir int, nodes set, start forming.Start) {
	m.checkReforming(heir, nodes, start)
	lost, claim := m.groups[m.node[heir].group], m.groups[m.claim]
	var epoch uint64
	if claim.cluster == lost.cluster {
		epoch = uint64(claim.epoch)
	}
	for i := range nodes.all() {
		epoch = max(epoch, forming.EpochOf(m.report(i, nil).Term))
	}
	g := m.newGroup()
	next := group{epoch: uint32(forming.NextEpoch(epoch, randomID(g))), cluster: lost.cluster, voters: 1}
	switch {
	case m.claim != 0 && !m.storeIsForeign(heir) && (m.hasState(heir) || start.FromStore):
		next.origin = claim.origin
	case m.hasState(heir):
		next.origin = lost.origin
	case !m.store:
		next.origin = g
	}
	if next.origin != 0 {
		next.generation, next.continues = uint8(start.Generation), lost.cluster
		m.checkSuccessor(next, nodes)
	}
	m.groups[g] = next
	for i := range nodes.all() {
		m.forget(i)
		m.node[i].group = g
	}
	m.node[heir].replica, m.node[heir].votes = true, true
	m.replicate(g)
	if m.store && next.origin != 0 {
		m.checkTakeover(heir)
		m.takeStore(g)
	}
}
