package protocol

import (
	"sync"

	"github.com/clatter-go/clatter/internal/forming"
)

// LeaderHint names the leader as far as this node has heard. Only the leader itself knows for
// certain, and a wrong hint costs a round trip.
type LeaderHint struct {
	hint struct {
		sync.Mutex // guards what follows and changed
		term       uint64
		leader     string
		epoch      *uint64 // see Confine
	}
	changed chan struct{} // closed and replaced when the hint changes
}

// Confine admits only hints about the group with that epoch, or about any if epoch is nil. A node with a
// replica must not follow the higher terms of another group of its cluster, which may yet give way.
func (p *LeaderHint) Confine(epoch *uint64) {
	p.hint.Lock()
	defer p.hint.Unlock()
	if p.hint.epoch = epoch; epoch != nil && forming.EpochOf(p.hint.term) != *epoch {
		p.hint.term, p.hint.leader = 0, ""
	}
}

// Learn records a hint, unless it is about an older term or an excluded group. Within a term the leader never changes.
func (p *LeaderHint) Learn(term uint64, leader string) {
	p.hint.Lock()
	defer p.hint.Unlock()
	if p.hint.epoch != nil && forming.EpochOf(term) != *p.hint.epoch {
		return
	}
	// Gossip, refusals and the own replica all bring hints, in any order; only the term tells
	// which is newer.
	if term < p.hint.term || term == p.hint.term && (leader == "" || leader == p.hint.leader) {
		return
	}
	if leader == "" && p.hint.leader != "" {
		// An election is under way. Its outcome is unknown and the last leader may
		// still be the one: the hint stays until a name comes.
		return
	}
	p.hint.term, p.hint.leader = term, leader
	close(p.changed)
	p.changed = make(chan struct{})
}

// Read returns the hint and a channel that is closed at its next change.
func (p *LeaderHint) Read() (term uint64, leader string, changed <-chan struct{}) {
	p.hint.Lock()
	defer p.hint.Unlock()
	return p.hint.term, p.hint.leader, p.changed
}

// MethodLeader takes the genesis hash, and is answered with the leader hint as AppendMoved writes
// it.
const MethodLeader = "consensus/leader"

// MethodNextLeader takes the genesis hash and a term, as a varint. It is answered like MethodLeader,
// but not before the hint names a leader of a later term.
const MethodNextLeader = "consensus/next-leader"

// NewLeaderHint returns a hint that names no leader.
func NewLeaderHint() *LeaderHint { return &LeaderHint{changed: make(chan struct{})} }
