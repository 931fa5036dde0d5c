package sim

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/consensus/internal/core/voters"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/vfs"
)

// Runs in which votes change hands: three of five to seven nodes vote, and the leader
// shows package voters what it knows and does what that says, as package consensus does.
// A raft id is the place of its node plus the number of directories that the node has
// lost, so that messages to a former id still go to the same place.
const directory = 1 << 8

// place finds the node that goes or went by a raft id.
func (w *world) place(id uint64) *node { return w.nodes[id%directory-1] }

// seating is what such a run knows beyond its nodes; nil is a run without.
type seating struct {
	w       *world
	set     voters.Settings
	violent bool // trouble comes in the middle of changes

	gone     map[uint64]bool // raft ids whose log will never be seen again
	eras     []era           // configurations of the reference, oldest first
	proposed []proposal
	foolish  map[uint64]bool      // changes that must be refused
	votes    map[[2]uint64]uint64 // by voter and term
}

// seatStats counts what happened to seats.
type seatStats struct {
	Added, Promoted, Swapped, Removed, Moved   int // proposals, and transfers of the leadership before a swap
	Changed, Turned                            int // carried out and refused when they were applied
	Struck                                     int // trouble in the middle of a change
	Invited, Retired, Wiped, Died, Left, Stays int
}

// crowd makes the world one in which votes change hands. Its ticks are long and its
// clients slow, because a change takes seconds.
func (w *world) crowd() (nodes, people int) {
	w.seats = &seating{
		w: w, violent: !w.chance(3), gone: map[uint64]bool{}, foolish: map[uint64]bool{}, votes: map[[2]uint64]uint64{},
		set: voters.Settings{Voters: 3, Standbys: 1 + w.rnd.IntN(2), ReplaceAfter: time.Duration(w.between(second, 2*second)), Slack: shortLog},
	}
	w.tick, w.pace = 50*millisecond, 600*millisecond
	return w.seats.set.Voters + w.seats.set.Standbys + 1 + w.rnd.IntN(2), 2
}

// newcomer is what a node is while it has no seat, and what it tells of itself.
type newcomer struct {
	blank   bool // it has no log: it waits for an invitation
	away    bool // and does not even run
	lostDir uint64
	leaving bool
	sights  map[int]sight // what gossip told it of the others
}

// sight is what gossip said of a node last.
type sight struct {
	node voters.Node
	at   uint64
}

// autopilot is what a leader knows in its office, and a follower of its own seat.
type autopilot struct {
	pilot      *voters.Pilot
	during     office
	ticks      uint64
	active     map[uint64]uint64 // the tick at which a member had answered last
	view       voters.View       // without names, as of the last tick
	heard      bool              // a leader, within the last second
	change     uint64            // the change that this office has proposed last
	unfinished bool              // and has not applied
}

// takeSeat starts the loops of a process that has a log.
func (n *node) takeSeat() {
	if n.w.seats == nil {
		return
	}
	n.leaving = false
	n.later(n.w.upTo(second), n.steer)
	n.later(n.w.between(500*millisecond, 1500*millisecond), n.mind)
}

// survey notes at every tick of a leader who has answered. Raft clears its own flag at
// the end of each election timeout, so the flag alone would call everybody dead then.
func (n *node) survey() {
	if n.w.seats == nil {
		return
	}
	n.ticks++
	if n.role != raft.StateLeader {
		n.active = nil
		return
	}
	if n.active == nil {
		n.active = map[uint64]uint64{}
	}
	s := n.rep.Status()
	n.view = voters.View{Self: n.id, Commit: s.GetCommit(), Busy: n.rep.Changing() || len(s.Config.Voters[1]) > 0}
	for id, p := range s.Progress {
		if p.RecentActive {
			n.active[id] = n.ticks
		}
		at, ever := n.active[id]
		live := id == n.id || ever && n.ticks-at <= electionTicks
		n.view.Seats = append(n.view.Seats, voters.Seat{ID: id, Match: p.Match, Active: live && p.Match > 0})
	}
}

// steer looks at the group now and then while this node leads, and proposes one step.
// What it looks at is a tick old, and the step may take its time to the loop.
func (n *node) steer() {
	n.later(n.w.between(2*n.w.tick, 6*n.w.tick), n.steer)
	o := n.office()
	if o == (office{}) || n.quiet || n.active == nil {
		n.pilot = nil
		return
	}
	if n.pilot == nil || n.during != o {
		n.pilot, n.during, n.unfinished = voters.New(n.w.seats.set), o, false
	}
	v, last := n.outlook()
	step := n.w.cfg.mutant.insist(v, n.pilot.Next(n.w.cfg.mutant.flatter(v)))
	n.w.check.step(n, v, step)
	delay := n.w.upTo(5 * millisecond)
	if !n.w.calm && n.w.chance(8) {
		delay = n.w.upTo(500 * millisecond)
	}
	n.later(delay, func() { n.carryStep(step, last) })
	n.invite(v)
}

// outlook is what the leader knows of seats and nodes, as that of package consensus: a tick
// old, and as wrong as gossip.
func (n *node) outlook() (*voters.View, uint64) {
	v := n.view
	v.Now, v.Seats = time.Duration(n.now().Mono), nil
	for _, s := range n.machine.Seats() {
		one := voters.Seat{ID: s.ID, Name: s.Name, Zone: s.Zone, Durable: s.Durable, Voter: s.Voter}
		if i := slices.IndexFunc(n.view.Seats, func(k voters.Seat) bool { return k.ID == s.ID }); i >= 0 {
			one.Match, one.Active = n.view.Seats[i].Match, n.view.Seats[i].Active
		}
		v.Seats = append(v.Seats, one)
	}
	for _, o := range n.w.nodes {
		if one, known := n.gossip(o); known {
			v.Nodes = append(v.Nodes, one)
		}
	}
	return &v, n.machine.LastChange()
}

// gossip returns what n believes of a node: an old word perhaps, and now and then a
// wrong one, because gossip decides nothing.
func (n *node) gossip(o *node) (voters.Node, bool) {
	if n.sights == nil {
		n.sights = map[int]sight{}
	}
	talks := o.up() && !o.frozen || o.blank && !o.away && !o.lost
	if o == n || talks && n.w.net.rumour(n.at, o.at) && (n.w.calm || !n.w.chance(5)) {
		n.sights[o.at] = sight{at: n.w.now, node: voters.Node{
			ID: o.id, Name: n.w.identity(o.at).Name, Durable: true, Leaving: o.leaving, Sick: o.up() && o.poisoned, Spoken: !o.blank,
		}}
	}
	s, known := n.sights[o.at]
	s.node.Alive = n.w.now-s.at < second
	if !n.w.calm && o != n && n.w.chance(100) {
		s.node.Alive = !s.node.Alive
	}
	s.node.Spoken = s.node.Spoken || n.machine.Removed(s.node.ID)
	return s.node, known
}

// rumour reports whether word passes between two places, perhaps by a third.
func (n *network) rumour(a, b int) bool {
	open := func(a, b int) bool { return !n.links[a][b].blocked && !n.links[b][a].blocked }
	if open(a, b) {
		return true
	}
	for c := range n.w.nodes {
		if c != a && c != b && n.w.nodes[c].up() && open(a, c) && open(c, b) {
			return true
		}
	}
	return false
}

// carryStep proposes a step, as far as that is this replica's to do: see do of the
// autopilot in package consensus.
func (n *node) carryStep(step voters.Step, last uint64) {
	stats := &n.w.stats.Seats
	record := command.SeatRecord{Change: n.w.rnd.Uint64() | 1, After: last}
	var steps []command.SeatStep
	switch step.Kind {
	case voters.Wait:
		return
	case voters.Transfer:
		stats.Moved++
		n.rep.Transfer(step.In[0])
		n.wake()
		return
	case voters.Add:
		stats.Added++
		record.Seats = []command.Seat{{ID: step.Node.ID, Name: step.Node.Name, Zone: step.Node.Zone, Durable: step.Node.Durable}}
		steps = []command.SeatStep{{Op: command.SeatLearner, ID: step.Node.ID}}
	case voters.Promote, voters.Swap:
		stats.Promoted++
		for _, id := range step.In {
			steps = append(steps, command.SeatStep{Op: command.SeatVoter, ID: id})
		}
		if step.Kind == voters.Swap {
			stats.Swapped++
			steps = append(steps, n.w.cfg.mutant.demote(step.Out))
		}
	case voters.Remove:
		stats.Removed++
		steps = []command.SeatStep{{Op: command.SeatRemove, ID: step.Out}}
	}
	n.propose(steps, record)
}

// propose gives a change to raft. In a violent run trouble comes before its end.
func (n *node) propose(steps []command.SeatStep, record command.SeatRecord) (taken bool) {
	if n.rep.Change(n.now(), replica.NewChange(steps, record)) != nil {
		return false
	}
	n.w.note("change", n.at, record.Change, uint64(len(steps)))
	n.w.check.proposed(n, steps, record)
	n.wake()
	if n.w.seats.violent && !n.w.calm && n.w.chance(3) {
		n.w.after(n.w.upTo(40*millisecond), func() { n.w.faults.disturb(n) })
	}
	return true
}

// invite asks members that do not answer to follow the log: they may not know that they
// have a seat.
func (n *node) invite(v *voters.View) {
	for _, s := range v.Seats {
		i := slices.IndexFunc(v.Nodes, func(o voters.Node) bool { return o.ID == s.ID })
		if s.Active || i < 0 || !v.Nodes[i].Alive || v.Nodes[i].Spoken {
			continue
		}
		to := n.w.place(s.ID)
		n.w.net.send(n.at, to.at, ofSeats, func() { to.enter(s.ID) })
	}
}

// enter makes a log under the raft id that was invited, and follows. A full disk is
// invited again.
func (n *node) enter(id uint64) {
	if !n.blank || n.away || n.lost || n.frozen || n.id != id || n.create() != nil {
		return
	}
	n.w.note("enter", n.at, id, 0)
	n.w.stats.Seats.Invited++
	n.blank = false
	n.start()
}

// mind looks after the own seat: a replica that was removed hears nothing any more, and
// asks whether it was.
func (n *node) mind() {
	n.later(n.w.between(700*millisecond, 1300*millisecond), n.mind)
	id, heard := n.id, n.heard
	n.heard = false
	if n.machine.Removed(id) {
		n.retire(id)
		return
	}
	if heard || n.office() != (office{}) {
		return
	}
	o := n.w.faults.node()
	n.w.net.send(n.at, o.at, ofSeats, func() {
		if o.up() && !o.frozen && o.machine.Removed(id) {
			n.w.net.send(o.at, n.at, ofSeats, func() { n.retire(id) })
		}
	})
}

// retire ends a replica that lost its seat. Its node is a newcomer from then on.
func (n *node) retire(id uint64) {
	if !n.up() || n.frozen || n.id != id {
		return
	}
	n.w.stats.Seats.Retired++
	n.kill()
	n.renew()
}

// renew gives the node an empty directory, and with it a raft id of its own.
func (n *node) renew() {
	n.w.note("renew", n.at, n.id, 0)
	n.disk, n.kept, n.rotten, n.blank = vfs.NewMem(), kept{}, false, true
	if n.w.cfg.mutant.is(reuseID) {
		n.blank = n.create() != nil
		return
	}
	n.w.seats.gone[n.id] = true
	n.lostDir++
	n.id = n.lostDir*directory + uint64(n.at+1)
}

// learned notes which changes of its own a leader has seen the end of.
func (n *node) learned(entries []*raftpb.Entry) {
	for _, e := range entries {
		if r, isChange := recordOf(e); isChange && r.Change == n.change {
			n.unfinished = false
		}
	}
}

// reseating is how long it takes at most until the wanted voters are back.
func (w *world) reseating() uint64 {
	if w.seats == nil {
		return 0
	}
	return 40 * second
}

// unsettled names what the seats still lack. The wanted number of voters lives at last.
func (s *seating) unsettled(w *world) string {
	if s == nil {
		return ""
	}
	if conf := w.check.group.Conf(); len(conf.GetVotersOutgoing()) > 0 {
		return fmt.Sprint("a joint group: ", conf)
	}
	votes := 0
	for _, seat := range w.check.machine.Seats() {
		if n := w.place(seat.ID); seat.Voter && n.id == seat.ID && n.up() {
			votes++
		} else if seat.Voter {
			return fmt.Sprintf("voter %x is gone", seat.ID)
		}
	}
	if votes != s.set.Voters {
		return fmt.Sprintf("%d voters", votes)
	}
	for _, n := range w.nodes {
		if n.up() && w.check.machine.Removed(n.id) {
			return fmt.Sprintf("node %x was removed and does not know it", n.id)
		}
	}
	return ""
}
