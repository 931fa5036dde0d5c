package explore

// repairs offers the ends of faults, which may come at any time or never.
func (m *model) repairs(try attempt) {
	try("the network heals", 0, func(m *model) {
		m.storeless[1] = false
		for i := range m.nodes {
			m.node[i].side = 0
		}
	})
	try("the store answers everyone", 0, func(m *model) { m.storeless = [2]bool{} })
	if paused := m.where(func(n *node) bool { return n.paused }); paused != 0 {
		try("resume", paused, func(m *model) {
			for i := range paused.all() {
				m.node[i].paused = false
			}
		})
	}
	if down := m.where(func(n *node) bool { return !n.up }); down != 0 {
		try("start", down, func(m *model) {
			for i := range down.all() {
				m.node[i].up = true
			}
		})
	}
}

// mishaps offers the faults. Each can strike any set of nodes at once.
func (m *model) mishaps(try attempt) {
	up, split := m.where(func(n *node) bool { return n.up }), m.where(func(n *node) bool { return n.side == 1 }) != 0
	everyone := set(1<<m.nodes - 1)
	for nodes := set(1); nodes <= everyone; nodes++ {
		try("restart", nodes, func(m *model) { m.restart(nodes, false) })
		if !split && nodes != everyone {
			try("are cut off", nodes, func(m *model) { m.cut(nodes, m.storeless[0]) })
			if m.store {
				try("are cut off, also from the store", nodes, func(m *model) { m.cut(nodes, true) })
			}
		}
		if nodes&^up != 0 {
			continue
		}
		try("crash", nodes, func(m *model) { m.crash(nodes) })
		try("pause", nodes, func(m *model) {
			for i := range nodes.all() {
				m.node[i].paused = true
			}
		})
		try("are replaced at new addresses", nodes, func(m *model) { m.restart(nodes, true) })
		if m.join == 0 && m.stale == 0 {
			try("are replaced, and the list is stale for 30 s", nodes, func(m *model) { m.restart(nodes, true); m.stale = 6 })
		}
		if side := m.node[nodes.first()].side; !m.durable && nodes&^m.awake(side) == 0 {
			try("leave, and are replaced", nodes, func(m *model) { m.leave(nodes, side) })
		}
	}
	if m.store {
		try("the store fails", 0, func(m *model) { m.storeless = [2]bool{true, true} })
	}
	for side := range uint8(2) {
		if nodes := m.awake(side) &^ m.in(0); m.reset && nodes != 0 && m.led(m.node[nodes.first()].group)&nodes == 0 {
			try("get voters reset", nodes, func(m *model) {
				for i := range m.nodes {
					m.node[i].confirmed = nodes.has(i)
				}
			})
		}
	}
}

func (m *model) cut(nodes set, storeless bool) {
	m.storeless[1] = storeless
	for i := range nodes.all() {
		m.node[i].side = 1
	}
}

func (m *model) crash(nodes set) {
	for i := range nodes.all() {
		m.node[i].up, m.node[i].paused = false, false
		if !m.durable {
			m.forget(i)
		}
	}
}

// restart starts nodes again. One that moves to a new address has an empty directory, if any.
func (m *model) restart(nodes set, move bool) {
	m.crash(nodes)
	for i := range nodes.all() {
		m.node[i].up = true
		if move {
			m.forget(i)
			m.node[i].addr++
		}
	}
}

// leave lets nodes say farewell before they are replaced. A whole group that leaves saves a final backup.
func (m *model) leave(nodes set, side uint8) {
	if g := m.claim; m.serves(g) && m.in(g)&^nodes == 0 && m.reachesStore(nodes.first()) {
		m.released, m.backup, m.backupIndex, m.groups[g].leases = true, g, m.node[m.leader(g)].index, 0
	}
	for i := range nodes.all() {
		for j := range m.awake(side).all() {
			m.view[j][i].left = m.view[j][i].left || m.view[j][i].current
		}
	}
	m.restart(nodes, true)
}
