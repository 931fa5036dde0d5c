package sim

import "go.etcd.io/raft/v3/raftpb"

// network connects nodes and clients by their places: 0 to n-1 are nodes. Nothing
// keeps its order.
type network struct {
	w     *world
	links [][]link
	rule  func(message) fate // of a script; nil for none

	unheard int    // of a thousand notices, on top: who sends them has no room for all
	healed  uint64 // when all faults ended
}

const usualDelay = 2 * millisecond

// link is one direction between two places.
type link struct {
	blocked bool
	lost    int // of a thousand messages
	doubled int
	slow    int    // those that take up to late
	delay   uint64 // up to
	late    uint64
}

// newNetwork draws how bad the network is for the whole run. In a third of them no message gets
// lost by chance, but for notices: what breaks there has another cause, and is found sooner.
func newNetwork(w *world, places int) network {
	n := network{w: w, links: make([][]link, places)}
	lost, doubled, slow := w.rnd.IntN(60), w.rnd.IntN(40), w.rnd.IntN(30)
	// The latter is later than any attempt is waited for.
	late := []uint64{100 * millisecond, 3 * second}[w.rnd.IntN(2)]
	if w.chance(3) || w.cfg.quiet {
		lost, doubled, slow = 0, 0, 0
	}
	if !w.cfg.quiet && w.chance(3) {
		n.unheard = 500
	}
	for i := range n.links {
		n.links[i] = make([]link, places)
		for j := range n.links[i] {
			n.links[i][j] = link{lost: lost, doubled: doubled, slow: slow, late: late, delay: usualDelay}
		}
	}
	return n
}

// class says what a message is, so that a run can tell what it lost.
type class uint8

const (
	ofRaft    class = iota // between nodes
	ofRequest              // a command or a query to a node
	ofAnswer               // to either
	ofNotice               // a grant, a claim or the end of a session, told to its owner
	ofFounding
	ofSnapshot // an offer, a chunk, or what the receiver says to it
	ofSeats    // an invitation, or a question about the own seat
	classes
)

// traffic counts what became of the messages of one class.
type traffic struct{ Sent, Lost, Doubled, Late int }

// message is one on its way, as a rule of a script sees it.
type message struct {
	from, to int
	class    class
	raft     *raftpb.Message // nil unless the class is ofRaft
}

// fate is what a script does to a message: nothing, if it is zero.
type fate struct {
	lost  bool
	delay uint64 // that long on top
}

// send delivers a message some time, or not, or twice. Each copy has a delay of its own, so that
// nobody can count on coming behind another.
func (n *network) send(from, to int, c class, deliver func()) {
	n.carry(message{from: from, to: to, class: c}, deliver)
}

// carry is send for a message whose contents a script may look at.
func (n *network) carry(m message, deliver func()) {
	from, to, c := m.from, m.to, m.class
	l, t := &n.links[from][to], &n.w.stats.Traffic[c]
	t.Sent++
	var f fate
	if n.rule != nil {
		f = n.rule(m)
	}
	if f.lost || l.blocked || n.w.rnd.IntN(1000) < l.lost || c == ofNotice && n.w.rnd.IntN(1000) < n.unheard {
		t.Lost++
		return
	}
	copies := 1
	if n.w.rnd.IntN(1000) < l.doubled {
		t.Doubled++
		copies = 2
	}
	for range copies {
		delay := 50*microsecond + n.w.upTo(l.delay) + f.delay
		if n.w.rnd.IntN(1000) < l.slow {
			t.Late++
			delay = n.w.upTo(l.late)
		}
		sent := n.w.now
		n.w.after(delay, func() {
			// Cut while it was on its way; or a fault itself, that outlives the others.
			if n.links[from][to].blocked || sent < n.healed && n.w.now > n.healed+50*usualDelay {
				t.Lost++
				return
			}
			deliver()
		})
	}
}

// block cuts or opens one direction.
func (n *network) block(from, to int, blocked bool) { n.links[from][to].blocked = blocked }

// isolate cuts both directions between a place and all others.
func (n *network) isolate(place int, blocked bool) {
	n.mute(place, blocked)
	n.deafen(place, blocked)
}

// deafen cuts what a place is sent, and nothing of what it sends.
func (n *network) deafen(place int, blocked bool) {
	for other := range n.links {
		if other != place {
			n.block(other, place, blocked)
		}
	}
}

// mute cuts what a place sends, and nothing of what it is sent.
func (n *network) mute(place int, blocked bool) {
	for other := range n.links {
		if other != place {
			n.block(place, other, blocked)
		}
	}
}

// split cuts every link between the two sides.
func (n *network) split(side []bool) {
	for i := range n.links {
		for j := range n.links {
			if side[i] != side[j] {
				n.block(i, j, true)
			}
		}
	}
}

// lag makes everything to a place take up to delay, and what it sends up to back.
func (n *network) lag(place int, delay, back uint64) {
	for other := range n.links {
		n.links[other][place].delay = delay
		n.links[place][other].delay = back
	}
}

// heal opens all links; loss and delay stay as they are unless calm is set.
func (n *network) heal(calm bool) {
	if calm {
		n.healed = n.w.now
	}
	for i := range n.links {
		for j := range n.links[i] {
			n.links[i][j].blocked = false
			if calm {
				n.links[i][j].lost, n.links[i][j].slow, n.links[i][j].delay = 0, 0, usualDelay
			}
		}
	}
}
