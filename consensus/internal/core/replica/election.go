package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// candidacy lets an election outlast the syncs of its votes, which may take longer than an election
// timeout. A candidate has just heard from a quorum, so it takes missing votes for slow ones, until a
// voter refuses it or campaigns without having voted for it. A split vote is therefore repeated as
// soon as in stock Raft.
type candidacy struct {
	ticks      int // left to wait for slow votes
	supporters []uint64
}

// received notes a message of a peer. term is this replica's.
func (c *candidacy) received(m *raftpb.Message, term uint64) {
	if c.ticks == 0 || slices.Contains(c.supporters, m.GetFrom()) {
		return
	}
	switch vote := m.GetType() == raftpb.MsgVoteResp && m.GetTerm() == term; {
	case vote && !m.GetReject():
		c.supporters = append(c.supporters, m.GetFrom())
	case vote, m.GetType() == raftpb.MsgPreVote && m.GetTerm() > term:
		c.ticks = 0
	}
}

// awaitsSync reports whether the election timer must stop, because this replica waits for its own disk
// or for slow votes. It could not count its own pre-vote before its disk answers anyway.
//
// For its own disk the timer stops halfway, which leaves a new leader time to be heard.
func (r *Replica) awaitsSync() bool {
	if r.state == raft.StateLeader {
		return false
	}
	return (r.watchdog.busy > 0 && r.late.timer.given >= r.patience/2) || (r.candidacy.ticks > 0 && r.late.expiring(r.late.timer))
}

// ignoresPreVotes reports whether granting a pre-vote could undo an election that is only slow. A grant
// that waits behind a slow sync arrives together with the vote that elects another node.
func (r *Replica) ignoresPreVotes(term uint64) bool {
	return term > r.term && (r.candidacy.ticks > 0 || r.watchdog.busy >= r.patience/2)
}

// transfer is a transfer of the leadership that may outlast Raft's limit of one election timeout,
// because its target needs longer to sync the end of the log.
type transfer struct{ to, until uint64 }

// continueTransfer begins the transfer again if Raft has given it up too early. Raft ignores the
// repetition of one that is in progress. A transfer stops all writes, so it does not wait for a silent target:
// a slow disk delays neither the answers to heartbeats nor the requests for votes.
func (r *Replica) continueTransfer() {
	if r.mono < r.transfer.until && r.late.answers(r.transfer.to) && r.raw.BasicStatus().RaftState == raft.StateLeader {
		r.raw.TransferLeader(r.transfer.to)
	}
}
