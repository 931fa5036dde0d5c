package replica

import "go.etcd.io/raft/v3/raftpb"

// tieTicks is for how many ticks after its own pre-vote a replica takes another one for simultaneous.
const tieTicks = 2

// tiebreak prevents a split vote between two replicas whose election timers fire together. With
// equal logs, each would grant the other's pre-vote, both would vote for themselves, and the group
// would stay without a leader for another election timeout. The one with the lower ID drops the
// other's pre-vote instead, which to Raft is a lost message.
type tiebreak struct {
	term, index, logTerm uint64 // of this replica's last pre-vote
	ticks                int    // left until it no longer counts
}

// sent notes an outgoing message. A busy process reads the other pre-vote up to late ticks later.
func (t *tiebreak) sent(m *raftpb.Message, late int) {
	if m.GetType() == raftpb.MsgPreVote {
		*t = tiebreak{m.GetTerm(), m.GetIndex(), m.GetLogTerm(), tieTicks + late}
	}
}

func (t *tiebreak) tick() { t.ticks = max(0, t.ticks-1) }

// drops reports whether m is a pre-vote that ties with this replica's own, and loses.
func (t *tiebreak) drops(m *raftpb.Message) bool {
	return t.ticks > 0 && m.GetType() == raftpb.MsgPreVote && m.GetFrom() > m.GetTo() &&
		m.GetTerm() == t.term && m.GetIndex() == t.index && m.GetLogTerm() == t.logTerm
}
