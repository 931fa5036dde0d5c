package sim

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus/internal/core/voters"
	"github.com/clatter-go/clatter/internal/command"
)

// unseat adds what happens only where votes change hands.
func (f *faults) unseat() {
	if f.w.seats == nil {
		return
	}
	for kind := faultKinds; kind < allFaults; kind++ {
		if !f.w.chance(3) {
			f.kinds = append(f.kinds, kind, kind)
		}
	}
}

// member prefers a node that votes.
func (f *faults) member() *node {
	n := f.leader()
	for range 3 {
		if n.up() && slices.Contains(f.w.check.group.Conf().GetVoters(), n.id) {
			break
		}
		n = f.node()
	}
	return n
}

// seatless is true before the founding, too: there are no seats to trouble.
func (f *faults) seatless() bool { return f.w.seats == nil || f.w.check.genesis == nil }

// wipe takes a node's disk away, if the others can do without it. It comes back under its name and
// another raft id: what the old one has promised is forgotten (protocol 14).
func (f *faults) wipe() bool {
	if f.seatless() {
		return false
	}
	n := f.member()
	if !n.up() || !f.w.seats.spares(n) {
		return false
	}
	f.w.stats.Seats.Wiped++
	n.lose()
	n.renew()
	n.away = true
	f.w.after(f.w.upTo(3*second), func() {
		n.away = false
		n.start() // nothing, if it is blank
	})
	return true
}

// loseNode takes a node away for ever.
func (f *faults) loseNode() bool {
	if f.seatless() {
		return false
	}
	n := f.member()
	if n.lost || !n.up() || !f.w.seats.spares(n) || !f.w.chance(2) {
		return false
	}
	f.w.note("dies", n.at, n.id, 0)
	f.w.stats.Seats.Died++
	f.w.seats.gives(n)
	n.lose()
	n.lost = true
	return true
}

// leave lets a node give its vote away before it goes, for a while or for ever.
func (f *faults) leave() bool {
	if f.seatless() {
		return false
	}
	n := f.member()
	if !n.up() || n.leaving || n.frozen {
		return false
	}
	f.w.note("leaves", n.at, n.id, 0)
	n.leaving = true
	n.depart(24)
	return true
}

// depart waits until the autopilot has taken the vote, as engine.Engine.Leave does. Who finds
// nobody to take it stays; who has given it away is free to go for ever.
func (n *node) depart(patience int) {
	f := &n.w.faults
	votes := slices.ContainsFunc(n.machine.Seats(), func(s command.Seat) bool { return s.ID == n.id && s.Voter })
	switch {
	case n.w.calm:
	case votes && patience == 0:
		n.w.stats.Seats.Stays++
		n.leaving = false
	case votes:
		n.later(250*millisecond, func() { n.depart(patience - 1) })
	case n.w.chance(3) && n.w.seats.spares(n):
		n.w.stats.Seats.Left++
		n.w.seats.gives(n)
		n.kill()
		n.lost = true
	default:
		n.w.stats.Seats.Left++
		f.down(n, false)
	}
}

// order lets a leader propose a change that raft would carry out and the machine must
// refuse.
func (f *faults) order() bool {
	if f.seatless() {
		return false
	}
	n := f.leader()
	if !n.up() || n.frozen || n.office() == (office{}) {
		return false
	}
	w := f.w
	r := command.SeatRecord{Change: w.rnd.Uint64() | 1, After: n.machine.LastChange()}
	stranger := uint64(directory-1)*directory + uint64(n.at+1)
	seat := command.Seat{ID: stranger, Name: w.identity(n.at).Name, Durable: true}
	var step command.SeatStep
	switch w.rnd.IntN(5) {
	case 0: // planned on a state that is over
		r.After++
		r.Seats, step = []command.Seat{seat}, command.SeatStep{Op: command.SeatLearner, ID: stranger}
	case 1: // who votes is removed
		voters := n.rep.Configuration().GetVoters()
		step = command.SeatStep{Op: command.SeatRemove, ID: voters[w.rnd.IntN(len(voters))]}
	case 2: // nobody knows who that is
		step = command.SeatStep{Op: command.SeatLearner, ID: stranger}
	case 3: // who does not follow gets a vote
		r.Seats, step = []command.Seat{seat}, command.SeatStep{Op: command.SeatVoter, ID: stranger}
	case 4: // who was removed comes back
		seat.ID = uint64(w.rnd.IntN(len(w.nodes)) + 1)
		if !n.machine.Removed(seat.ID) {
			return false
		}
		r.Seats, step = []command.Seat{seat}, command.SeatStep{Op: command.SeatLearner, ID: seat.ID}
	}
	w.seats.foolish[r.Change] = true
	return n.propose([]command.SeatStep{step}, r)
}

// disturb troubles a leader that has begun a change. In the middle of one a majority of two groups
// is needed, so that a group is never weaker than then.
func (f *faults) disturb(n *node) {
	if f.w.calm || !n.up() {
		return
	}
	f.w.stats.Seats.Struck++
	switch f.w.rnd.IntN(6) {
	case 0, 1:
		f.down(n, f.w.chance(2))
	case 2:
		f.w.net.isolate(n.at, true)
		f.mend(f.w.upTo(2 * second))
	case 3:
		f.split()
	case 4:
		f.stop(n, false, f.w.upTo(1500*millisecond))
	case 5:
		f.blackout()
	}
}

// The mutants of V1.

// flatter shows the pilot a better group than there is: learners that are in sight have
// the log, or the leader is somebody else.
func (m mutant) flatter(v *voters.View) *voters.View {
	nicer := *v
	nicer.Seats = slices.Clone(v.Seats)
	switch m {
	case promoteEarly:
		for i := range nicer.Seats {
			s := &nicer.Seats[i]
			if !s.Voter && slices.ContainsFunc(v.Nodes, func(n voters.Node) bool { return n.ID == s.ID && n.Alive }) {
				s.Match, s.Active = v.Commit, true
			}
		}
	case swapLeader:
		nicer.Self = 0
	default:
		return v
	}
	return &nicer
}

// insist swaps a silent voter for a learner, although the pilot waits for more voters
// to answer.
func (m mutant) insist(v *voters.View, step voters.Step) voters.Step {
	out := slices.IndexFunc(v.Seats, func(s voters.Seat) bool { return s.Voter && !s.Active })
	in := slices.IndexFunc(v.Seats, func(s voters.Seat) bool { return !s.Voter && s.Active })
	if m != deafToQuorum || step.Kind != voters.Wait || v.Busy || out < 0 || in < 0 {
		return step
	}
	return voters.Step{Kind: voters.Swap, In: []uint64{v.Seats[in].ID}, Out: v.Seats[out].ID}
}

// demote is the step that takes a vote.
func (m mutant) demote(id uint64) command.SeatStep {
	if m == removeFirst {
		return command.SeatStep{Op: command.SeatRemove, ID: id}
	}
	return command.SeatStep{Op: command.SeatLearner, ID: id}
}

// condone lets one replica carry out a change that was planned on another state.
func (m mutant) condone(n *node, msg *raftpb.Message) *raftpb.Message {
	if m != acceptRefused || n.at != 1 {
		return msg
	}
	msg = proto.Clone(msg).(*raftpb.Message)
	for _, e := range msg.GetEntries() {
		if r, isChange := recordOf(e); isChange {
			cc := &raftpb.ConfChangeV2{}
			_ = proto.Unmarshal(e.GetData(), cc)
			r.After = n.machine.LastChange()
			cc.Context = command.Encode(&r)
			e.Data, _ = proto.Marshal(cc)
		}
	}
	return msg
}
