package sim

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus/internal/core/voters"
	"github.com/clatter-go/clatter/internal/command"
)

// era is a configuration of the reference and the entry that began it.
type era struct {
	from uint64
	conf *raftpb.ConfState
}

// proposal is a change that was in some leader's log, and may come up again.
type proposal struct {
	steps []command.SeatStep
	after uint64
}

// recordOf reads the record of a change of the group that names itself.
func recordOf(e *raftpb.Entry) (r command.SeatRecord, ok bool) {
	if e.GetType() != raftpb.EntryConfChangeV2 {
		return r, false
	}
	cc := &raftpb.ConfChangeV2{}
	if proto.Unmarshal(e.GetData(), cc) != nil || len(cc.GetChanges()) == 0 {
		return r, false
	}
	return r, command.Decode(cc.GetContext(), &r) == nil
}

// reconfigured lets the reference carry out a change, and judges it.
func (c *checker) reconfigured(e *raftpb.Entry) error {
	joint := len(c.group.Conf().GetVotersOutgoing()) > 0
	accepted, err := c.group.Reconfigure(c.machine, e)
	s := c.w.seats
	if err != nil || s == nil {
		return err
	}
	// Raft leaves a joint group by a change without a name.
	r, named := recordOf(e)
	switch {
	case !accepted:
		c.w.stats.Seats.Turned++
		return nil
	case named && joint:
		c.w.fail("V1: change %x begins at %d while the one before is not over", r.Change, e.GetIndex())
	case s.foolish[r.Change]:
		c.w.fail("V1: change %x at %d is carried out, and must not be", r.Change, e.GetIndex())
	}
	c.w.stats.Seats.Changed++
	c.machine.Seats()
	s.eras = append(s.eras, era{e.GetIndex(), c.group.Conf()})
	return nil
}

// proposed notes a change that is in a leader's log. The one before it is over (V1).
func (c *checker) proposed(n *node, steps []command.SeatStep, r command.SeatRecord) {
	if n.unfinished && n.during == n.office() {
		c.w.fail("V1: node %x has proposed change %x and not applied %x", n.id, r.Change, n.change)
	}
	n.during, n.change, n.unfinished = n.office(), r.Change, true
	c.w.seats.proposed = append(c.w.seats.proposed, proposal{steps, r.After})
}

// votes judges the votes that leave a node: one in each term, whatever became of the
// disk. A raft id that comes back with an empty log would vote twice.
func (c *checker) votes(m *raftpb.Message) {
	if c.w.seats == nil || m.GetType() != raftpb.MsgVoteResp || m.GetReject() {
		return
	}
	ballot := [2]uint64{m.GetFrom(), m.GetTerm()}
	if to, voted := c.w.seats.votes[ballot]; voted && to != m.GetTo() {
		c.w.fail("V1: %x votes for %x and for %x in term %d", m.GetFrom(), to, m.GetTo(), m.GetTerm())
	}
	c.w.seats.votes[ballot] = m.GetTo()
}

// step judges what a leader is about to do by what it knows (V1, protocol 29 to 31).
func (c *checker) step(n *node, v *voters.View, step voters.Step) {
	if v.Busy && step.Kind != voters.Wait {
		c.w.fail("V1: node %x is to %v while a change is under way", n.id, step.Kind)
	}
	seats := map[uint64]voters.Seat{}
	for _, s := range v.Seats {
		seats[s.ID] = s
	}
	switch step.Kind {
	case voters.Promote, voters.Swap:
		c.voted(n, v, seats, step)
	case voters.Remove:
		if s, seated := seats[step.Out]; !seated || s.Voter {
			c.w.fail("V1: node %x is to remove %x, which is no learner: %+v", n.id, step.Out, s)
		}
	case voters.Add:
		for _, s := range seats {
			if s.ID == step.Node.ID || s.Name == step.Node.Name && s.Voter && s.Active && c.w.place(s.ID).id == s.ID && c.w.place(s.ID).leaving == false {
				c.w.fail("V1: node %x is to give %x (%s) a seat beside %+v", n.id, step.Node.ID, step.Node.Name, s)
			}
		}
	case voters.Transfer:
		if s := seats[step.In[0]]; !s.Voter {
			c.w.fail("V1: node %x is to hand the leadership to %x, which does not vote", n.id, step.In[0])
		}
	}
}

// voted judges a step that gives votes: to whom has the log, and so that the live
// ones are a majority of both groups.
func (c *checker) voted(n *node, v *voters.View, seats map[uint64]voters.Seat, step voters.Step) {
	old, next, names := 0, 0, map[string]bool{}
	live, livesOn := 0, 0
	for id, s := range seats {
		in := slices.Contains(step.In, id)
		if in && (s.Voter || !s.Active || s.Match+c.w.seats.set.Slack < v.Commit) {
			c.w.fail("V1: node %x is to let %x vote, which is not ready at %d: %+v", n.id, id, v.Commit, s)
		}
		if s.Voter {
			old++
			live += truth(s.Active)
		}
		if in || s.Voter && id != step.Out {
			next++
			livesOn += truth(s.Active)
			if names[s.Name] {
				c.w.fail("V1: node %x is to let %q vote twice", n.id, s.Name)
			}
			names[s.Name] = true
		}
	}
	if live <= old/2 || livesOn <= next/2 {
		c.w.fail("V1: node %x is to %v with %d of %d voters live before and %d of %d after it", n.id, step.Kind, live, old, livesOn, next)
	}
	if step.Kind == voters.Swap && (step.Out == n.id || !seats[step.Out].Voter) {
		c.w.fail("V1: node %x is to take the vote of %x: %+v", n.id, step.Out, seats[step.Out])
	}
}

func truth(b bool) int {
	if b {
		return 1
	}
	return 0
}

// spares reports whether the cluster survives the loss of a node's log: a majority of
// the voters stays in every group that may yet be the one that counts. Those are the
// groups since the oldest that some voter may fall back to, and those that a change in
// somebody's log would lead to.
func (s *seating) spares(n *node) bool {
	if s == nil {
		return true
	}
	c := s.w.check
	if c.genesis == nil || len(s.w.nodes)-s.losses() <= s.set.Voters+1 {
		return false
	}
	now := c.group.Conf()
	floor := c.applied
	for _, id := range append(slices.Clone(now.GetVoters()), now.GetVotersOutgoing()...) {
		if o := s.w.place(id); o.id == id && !s.gone[id] {
			floor = min(floor, o.kept.commit)
		}
	}
	if !s.stands(now.GetVoters(), n.id) || !s.stands(now.GetVotersOutgoing(), n.id) {
		return false
	}
	eras := append([]era{{1, s.w.conf()}}, s.eras...)
	for i, e := range eras {
		ended := i+1 < len(eras) && eras[i+1].from <= floor
		if !ended && (!s.stands(e.conf.GetVoters(), n.id) || !s.stands(e.conf.GetVotersOutgoing(), n.id)) {
			return false
		}
	}
	for _, p := range s.proposed {
		if p.after == c.machine.LastChange() && !s.stands(after(now.GetVoters(), p.steps), n.id) {
			return false
		}
	}
	return s.unnoticed(now.GetVoters(), n)
}

// unnoticed reports whether a majority stays whatever a leader does that has not noticed
// yet who is gone: it may give the vote of any voter to a learner that is.
func (s *seating) unnoticed(ids []uint64, n *node) bool {
	for _, in := range s.w.check.machine.Seats() {
		if in.Voter || in.ID != n.id && !s.gone[in.ID] {
			continue
		}
		for _, out := range ids {
			swap := []command.SeatStep{{Op: command.SeatVoter, ID: in.ID}, {Op: command.SeatLearner, ID: out}}
			if !s.stands(after(ids, swap), n.id) {
				return false
			}
		}
	}
	return true
}

// after returns the voters that steps lead to.
func after(ids []uint64, steps []command.SeatStep) []uint64 {
	ids = slices.Clone(ids)
	for _, one := range steps {
		ids = slices.DeleteFunc(ids, func(id uint64) bool { return id == one.ID })
		if one.Op == command.SeatVoter {
			ids = append(ids, one.ID)
		}
	}
	return ids
}

// stands reports whether a majority of ids is left without one more.
func (s *seating) stands(ids []uint64, less uint64) bool {
	left := 0
	for _, id := range ids {
		if !s.gone[id] && id != less {
			left++
		}
	}
	return len(ids) == 0 || left > len(ids)/2
}

// losses counts the nodes that never come back, or may not.
func (s *seating) losses() (lost int) {
	for _, n := range s.w.nodes {
		if n.lost || n.rotten {
			lost++
		}
	}
	return lost
}

// gives counts a node's log among those that are gone.
func (s *seating) gives(n *node) {
	if s != nil {
		s.gone[n.id] = true
	}
}
