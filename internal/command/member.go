package command

import "github.com/clatter-go/clatter/internal/codec"

// Seat is a place in the raft group and the node that it belongs to. Learners follow
// the log without a vote.
type Seat struct {
	ID      uint64 // raft id; it belongs to one directory and has one seat, ever
	Name    string // of the node. Where it is now is told by gossip: an address here would go stale
	Zone    string
	Durable bool   // the node has a directory
	Voter   bool   // it counts in the quorum
	Since   uint64 // index of the entry that gave the seat
}

func (s *Seat) Fields(k *codec.Coder) {
	k.Uint64(&s.ID)
	k.String(&s.Name)
	k.String(&s.Zone)
	k.Bool(&s.Durable)
	k.Bool(&s.Voter)
	k.Uint64(&s.Since)
}

// SeatOp is one step of a change of the raft group.
type SeatOp uint8

// The steps; they mean what raft's changes of the same kind do.
const (
	SeatLearner SeatOp = 1 // a newcomer follows the log, or a voter loses its vote
	SeatVoter   SeatOp = 2 // a learner gets a vote
	SeatRemove  SeatOp = 3 // a learner loses its seat, and its id is never used again
)

// SeatStep names who is concerned.
type SeatStep struct {
	Op SeatOp
	ID uint64
}

// SeatRecord travels in the context of a change of the raft group: what raft's own
// message has no room for.
type SeatRecord struct {
	Change uint64 // names the change, so that its proposer finds out what became of it
	After  uint64 // the change that was the last one when this one was planned: after another it is refused
	Seats  []Seat // of newcomers; Voter and Since are not read
}

func (r *SeatRecord) Fields(k *codec.Coder) {
	k.Uint64(&r.Change)
	k.Uint64(&r.After)
	codec.List(k, &r.Seats)
}

// SeatChange is a change of the raft group as one entry brings it. No steps leave a
// joint configuration, which concerns no seat.
type SeatChange struct {
	SeatRecord
	Steps []SeatStep
}
