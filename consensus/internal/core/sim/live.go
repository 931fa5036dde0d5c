package sim

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// patience is how long after the last fault operations must succeed again, in
// cluster time (P10).
const patience = 5 * second

// recover ends all faults and demands that everything comes to its end.
func (w *world) recover() {
	w.calm = true
	w.faults.heal()
	w.demand(w.nodes, w.clients)
	if w.err == nil {
		w.check.end()
	}
}

// live chooses a majority of the nodes and some clients that must suffice, mends
// what concerns these alone, and demands progress of them. All other trouble stays
// as it is, for ever: nodes that are down, stopped, cut off or without a disk.
func (w *world) live() {
	w.calm = true
	w.faults.heal()
	order := w.rnd.Perm(len(w.nodes))
	core := make([]*node, 0, len(w.nodes))
	for i, at := range order {
		if n := w.nodes[at]; !n.lost && len(core) <= len(w.nodes)/2 {
			core = append(core, n)
		} else if i > 0 {
			w.doom(n)
		}
	}
	slices.SortFunc(core, func(a, b *node) int { return a.at - b.at })
	some := w.clients[:1+w.rnd.IntN(len(w.clients))]
	for _, c := range w.clients[len(some):] {
		c.frozen = true
	}
	w.demand(core, some)
}

// doom leaves a node in trouble that never ends. The others all see the same of it:
// a leader that only some of them can reach is another matter.
func (w *world) doom(n *node) {
	if !n.up() {
		return
	}
	w.stats.Doomed++
	what := w.rnd.IntN(7)
	w.note("doom", n.at, uint64(what), 0)
	switch what {
	case 0:
		n.lose()
		n.lost = true
	case 1:
		n.frozen = true
	case 2:
		n.hung = true
	case 3:
		n.disk.Room(n.disk.Used())
	case 4:
		w.net.isolate(n.at, true)
	case 5:
		w.net.mute(n.at, true)
	case 6:
		w.net.deafen(n.at, true)
	}
}

// demand is what a cluster owes whose nodes and clients are well: within P10 new
// work of every client succeeds; after the sessions are over of those who are gone
// every call has ended, and so has every task.
func (w *world) demand(nodes []*node, clients []*client) {
	healed := w.now
	for _, c := range clients {
		c.hush()
		c.prove()
	}
	// First new work, although the sessions of the dead still hold names.
	w.until(healed+w.slowest(patience), func() string { return unproved(clients) })
	if w.err != nil {
		w.err = fmt.Errorf("P10, %v s after the last fault: %w", patience/second, w.err)
		return
	}
	// Then all that was begun must end, whoever has died in it.
	w.until(healed+w.slowest(patience+w.mourning(5)+w.leftovers()+w.reseating()), func() string { return w.unsettled(nodes, clients) })
	if w.err != nil {
		return
	}
	for _, c := range clients {
		c.prove()
	}
	// And new work once more: what has ended must have left nothing behind.
	deadline := w.now + w.slowest(patience)
	w.until(deadline, func() string { return unproved(clients) })
	for _, c := range clients {
		c.hush()
	}
	w.until(deadline+w.slowest(patience), func() string { return w.unsettled(nodes, clients) })
}

// slowest is how much real time may pass until every clock has counted d.
func (w *world) slowest(d uint64) uint64 { return d * 10 / 9 }

// mourning is how much cluster time the end of a dead session may take, with that
// many changes of leader (protocol 18): the time without a leader comes on top.
func (w *world) mourning(changes uint64) uint64 {
	return w.lease() + changes*second
}

// lease is how long a session lasts in cluster time unless it is renewed.
func (w *world) lease() uint64 { return w.faults.ttl * 11 / 10 }

// leftovers is how long the work takes that was begun: tasks that wait for another
// attempt, and those that are carried out in order.
func (w *world) leftovers() uint64 {
	return 3*second + uint64(w.check.undone())*300*millisecond
}

// until runs until nothing is left to wait for, or fails at a time.
func (w *world) until(deadline uint64, left func() string) {
	for w.err == nil && left() != "" {
		if w.now > deadline {
			w.fail("stuck: %s", left())
			return
		}
		for range 16 { // to look costs as much as several steps
			if w.err == nil && !w.step() && w.err == nil {
				w.fail("nothing moves any more: %s", left())
			}
		}
	}
}

// unsettled names something that is not at rest yet.
func (w *world) unsettled(nodes []*node, clients []*client) string {
	for _, c := range clients {
		if what := c.busy(); what != "" {
			return fmt.Sprintf("client %d with %s", c.at, what)
		}
	}
	if n := w.check.undone(); n > 0 {
		return fmt.Sprintf("%d of the tasks", n)
	}
	if hasBacklog(w.check.machine) {
		return "the cleanup backlog"
	}
	if what := w.seats.unsettled(w); what != "" {
		return what
	}
	for _, n := range nodes {
		if !n.lost && !n.blank && (!n.up() || n.machine.Applied() != w.check.applied) {
			return n.standing()
		}
	}
	return ""
}

// probe is new work that must succeed: a write, and a lock of its own.
type probe struct {
	session       command.SessionID // of which the work is
	added, locked bool
}

// prove begins it, under the session that there is.
func (c *client) prove() {
	c.probe = probe{}
	if !c.valid() || c.session.second { // who resumes a session does nothing before it has it alone
		return // unproved begins it again
	}
	c.probe.session = c.session.id
	c.w.check.issued++
	c.do(command.OpAdd, &command.Add{Name: "n", Delta: 1}, func(r command.Result) {
		c.w.check.summed(r.N)
		c.probe.added = true
	})
	h := c.enter(&command.Acquire{Space: command.SpaceLock, Name: fmt.Sprint("p", uint64(c.session.id))})
	if h == nil { // the last one is still being given back
		c.probe.locked = true
		return
	}
	h.granted = func() { c.probe.locked = true }
}

// unproved names a client whose new work has not succeeded. What was lost with a
// session is begun again under the next.
func unproved(clients []*client) string {
	for _, c := range clients {
		if p := &c.probe; p.added && p.locked {
			continue
		}
		if c.valid() && c.session.id != c.probe.session {
			c.prove()
		}
		return fmt.Sprintf("client %d with new work: %+v, session %x, %s", c.at, c.probe, uint64(c.session.id), c.busy())
	}
	return ""
}

// hush gives back what the client has: others wait for it.
func (c *client) hush() {
	for _, name := range sortedNames(c.session.holds) {
		if h := c.believes(name); h != nil {
			c.release(h)
		}
	}
}
