package voter

import (
	"slices"
	"sync"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/internal/machine"
)

// LeaderStatus returns the term, the leader if this replica leads or follows one, and at the leader
// the followers' lag. linked says that a leader takes this node's calls.
//
// Raft's own answer is not enough: a learner never campaigns and a silenced replica gets no
// ticks, so both keep their last leader forever.
func (v *Voter) LeaderStatus(linked bool) (term uint64, leader string, lags map[string]uint64) {
	view := v.view.Load()
	// Heartbeats may arrive while nothing that this node sends gets through.
	unheard := !view.elected && v.deaf.Load() && !v.behind.Load() && !linked
	if v.quiet.Load() || view.leaderSilent || unheard {
		return view.term, "", nil
	}
	if leader = v.peers.name(view.leader); view.leader == v.id {
		leader = v.cfg.Name
	}
	if leader == "" {
		return view.term, "", nil
	}
	if view.elected {
		lags = map[string]uint64{}
		for id, lag := range view.lag {
			lags[v.peers.name(id)] = lag
		}
	}
	return view.term, leader, lags
}

// AnswersPromptly reports, at the leader, whether a voter has answered within half an election timeout.
// LeaderStatus takes up to two election timeouts to drop one that has crashed.
func (v *Voter) AnswersPromptly(id uint64) bool { return v.view.Load().group[id].prompt }

// LeaderIsLate reports, at a follower, whether nothing has come from a leader for an election timeout.
// LeaderStatus takes up to two election timeouts to drop one that has crashed.
func (v *Voter) LeaderIsLate() bool { return v.view.Load().leaderLate }

// QueuedWrites returns how many writes and task commands wait for room in the log, at the leader.
func (v *Voter) QueuedWrites() int { return v.view.Load().queued }

// ID returns the Raft ID.
func (v *Voter) ID() uint64 { return v.id }

// Members returns the voters and standbys that the replica has applied. The caller must not change them.
func (v *Voter) Members() *Members { return v.seats.Load() }

// IsMember reports whether the replica has seen itself become a voter or standby.
func (v *Voter) IsMember() bool { return isMember(v.conf.Load(), v.id) }

// VoterNames returns the voters, during a joint change those of both configurations.
func (v *Voter) VoterNames() []string {
	c := v.conf.Load()
	return v.seats.Load().called(slices.Concat(c.GetVoters(), c.GetVotersOutgoing()))
}

// StandbyNames returns the learners.
func (v *Voter) StandbyNames() []string { return v.seats.Load().called(v.conf.Load().GetLearners()) }

// MissingStandbys returns, on the leader, the nodes that should be standbys and are not.
func (v *Voter) MissingStandbys() []string {
	if o := v.office(); o != nil {
		if names := o.missing.Load(); names != nil {
			return slices.Clone(*names)
		}
	}
	return nil
}

// SoleVoter reports whether the group has fewer than two voters.
func (v *Voter) SoleVoter() bool { return len(v.conf.Load().GetVoters()) < 2 }

// Joint reports whether the group is in a joint configuration.
func (v *Voter) Joint() bool { return len(v.conf.Load().GetVotersOutgoing()) > 0 }

// Silenced reports whether the replica sends nothing, because its disk hangs or has failed.
func (v *Voter) Silenced() bool { return v.quiet.Load() }

// OutOfTouch reports whether the replica cannot make linearizable reads.
func (v *Voter) OutOfTouch() bool { return v.deaf.Load() }

// Behind reports whether the replica reaches the leader but has not caught up.
func (v *Voter) Behind() bool { return v.behind.Load() }

// HeardLeader reports whether a message has come from a leader since the last call.
func (v *Voter) HeardLeader() bool { return v.heard.Swap(false) }

// LeavesForGood reports whether p has told this replica, as the leader, that it will not come back.
func (v *Voter) LeavesForGood(p *config.Peer) bool { return v.leaving.permanent(p) }

// publishedState has a lock of its own, because a restore holds that of the machine for seconds.
type publishedState struct {
	mu            sync.Mutex
	applied, hash uint64
	numbers       machine.Numbers
	clock         uint64
	size, limit   int64 // the usage and the value of memory_bytes
	limitDerived  bool
	erasure       machine.Erasure
}

// publishState is called by whoever has just changed the machine.
func (v *Voter) publishState() {
	applied, hash := v.machine.Applied(), v.machine.Hash()
	v.state.mu.Lock()
	defer v.state.mu.Unlock()
	v.state.applied, v.state.hash, v.state.numbers = applied, hash, v.machine.Numbers()
	v.state.clock = v.machine.Clock()
	v.state.size, v.state.limit = v.machine.Size(), int64(v.machine.MemoryLimit())
	v.state.limitDerived = v.machine.MemoryDerived()
	v.state.erasure = v.machine.Erasure()
	v.unseeded.Store(v.genesis.Seeded && v.machine.Incarnation == 0)
}

// State returns the index of the last applied entry and the hash of the state after it. It does not
// wait for the state machine.
func (v *Voter) State() (applied, hash uint64) {
	v.state.mu.Lock()
	defer v.state.mu.Unlock()
	return v.state.applied, v.state.hash
}
