package sim

import "go.etcd.io/raft/v3/raftpb"

// contest generates the faults of a contested run. Faults at random times seldom hit the moment
// between an election and the first commit, so logs seldom diverge over several terms. Here every
// election is the occasion for three independent random faults:
//
//   - The new leader reaches only some of its followers, or all of them for a short time.
//   - A node's incoming messages are delayed and then delivered at once, as after a stalled connection.
//   - Single writes are slow, so that a disk lags behind raft's memory.
//
// The methods that nodes call do nothing on a nil contest.
type contest struct {
	w               *world
	voters, clients int

	// Drawn for each run, in percent.
	partial int // of leaders that reach only some followers
	reach   int // of the followers of such a leader that it reaches
	hiccups int // of writes that are slow

	elections int
	stalled   *node             // nil if no node is
	backlog   []*raftpb.Message // for the stalled node, in order of arrival
}

// contestStats counts what happened in contested runs.
type contestStats struct {
	Elections, Partial, Bursts, Hiccups int
}

func newContest(w *world) *contest {
	w.short = w.short && w.chance(4) // snapshots replace diverged logs, which hides most conflicts
	return &contest{
		w: w, voters: []int{3, 5, 5, 5}[w.rnd.IntN(4)], clients: w.rnd.IntN(4) / 3,
		partial: 40 + w.rnd.IntN(40), reach: 10 + w.rnd.IntN(30), hiccups: 10 + w.rnd.IntN(30),
	}
}

func (c *contest) active() bool { return c != nil && !c.w.calm }

func (c *contest) percent(p int) bool { return c.w.rnd.IntN(100) < p }

// timeout is the shortest election timeout.
func (c *contest) timeout() uint64 { return electionTicks * c.w.tick }

// elected draws the faults of a new term before its leader has sent anything.
func (c *contest) elected(leader *node) {
	if !c.active() {
		return
	}
	w := c.w
	c.elections++
	w.stats.Contest.Elections++
	w.net.heal(false)
	if c.stalled == nil && w.chance(2) {
		c.stall([]*node{leader, w.faults.node()}[w.rnd.IntN(2)])
	}
	if c.percent(c.partial) {
		w.stats.Contest.Partial++
		for _, n := range w.nodes {
			// Messages for a stalled node are late, not lost.
			w.net.block(leader.at, n.at, n != leader && n != c.stalled && !c.percent(c.reach))
		}
	}
	election := c.elections
	w.after(w.upTo(2*c.timeout()), func() { c.depose(leader, election) })
}

// depose mutes the winner of an election. If no other is won, it reopens all links.
func (c *contest) depose(leader *node, election int) {
	current := func() bool { return c.active() && c.elections == election }
	if !current() {
		return
	}
	c.w.note("mute", leader.at, 0, 0)
	c.w.net.mute(leader.at, true)
	c.w.after(4*c.timeout(), func() {
		if current() {
			c.w.net.heal(false)
			c.w.after(2*c.timeout(), func() { c.depose(leader, election) })
		}
	})
}

// stall delays all raft messages for a node, for up to several terms. Most stalls recur at once.
func (c *contest) stall(n *node) {
	w := c.w
	w.note("stall", n.at, 0, 0)
	c.stalled = n
	w.after(w.upTo(10*c.timeout()), func() {
		backlog := c.backlog
		c.stalled, c.backlog = nil, nil
		if !c.active() {
			return
		}
		w.note("burst", n.at, uint64(len(backlog)), 0)
		w.stats.Contest.Bursts++
		for _, m := range backlog {
			n.receive(m)
		}
		if !w.chance(4) {
			c.stall(n)
		}
	})
}

// delays reports whether a message that has arrived for a node is kept in the backlog.
func (c *contest) delays(to *node, m *raftpb.Message) bool {
	if !c.active() || to != c.stalled {
		return false
	}
	c.backlog = append(c.backlog, m)
	return true
}

// hiccup returns the extra time that a write takes. It stays below the watchdog's limit.
func (c *contest) hiccup() uint64 {
	if !c.active() || !c.percent(c.hiccups) {
		return 0
	}
	c.w.stats.Contest.Hiccups++
	return c.w.upTo(c.timeout())
}
