package engine

import (
	"context"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/client"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/lag"
)

// Status is what a node knows without asking anybody.
type Status struct {
	Leader  string // "" while this node is in touch with none, directly or through another voter
	Term    uint64 // of that leader; without one, the highest term that this node knows
	Founder string // who proposed the cluster; "" before the founding

	// Voters are in the order of their raft ids. While one is replaced the old and the new one
	// are there. Empty before the founding.
	Voters []string

	// Standbys follow the log without a vote, ready to replace a voter.
	Standbys []string

	// Superseded are voters and standbys whose node came back without its log. They are not in Voters
	// or Standbys, but a superseded voter counts toward the size of a quorum until it is replaced.
	Superseded []string

	// Tolerates is how many more voters may fail before calls wait, and 0 without a Leader. The
	// leader counts the voters that follow it. Other nodes repeat its count, which is a few seconds
	// old at most; until they have it they count the voters that gossip shows as running.
	Tolerates int

	Applied uint64            // index of the last entry applied here; 0 without a replica
	Hash    uint64            // of the state after it: equal on all replicas (R1)
	Lag     map[string]uint64 // at the leader: entries that each follower in touch lacks

	// HeldWrites is how many writes, lock requests and task commands this node holds back because the cluster is
	// behind, and HeldWritesTotal how many it has ever held back.
	HeldWrites      int
	HeldWritesTotal uint64

	// QueuedWrites is, on the leader, how many of them wait there for room in the log.
	QueuedWrites int

	// Fsync is how long this node typically takes to write and sync its log, or for how long its disk
	// has hung. It is 0 without a replica, and after a minute without writes.
	Fsync time.Duration

	// DiskFull says that what is to be written waits for space on the disk of this node, or that a
	// snapshot found none within the last seconds.
	DiskFull bool

	// StorageBlocked is the error of a file operation that has failed within the last seconds and is
	// being retried, or "". The cause is a shortage of disk space, quota, file descriptors or memory,
	// or a snapshot that cannot be written. Nothing is lost, and the node continues by itself.
	StorageBlocked string

	// ErasureOverdue says why the files of this node may hold data that was deleted longer ago than the
	// limit erasure_seconds allows, or is "".
	ErasureOverdue string

	// MissingStandbys are, on the leader, running nodes that may vote and are needed as standbys, but
	// do not follow the log. It is empty until standbys have been missing for 30 s.
	MissingStandbys []string

	ClusterVersion int            // 0 until this node has heard it
	BuildLevel     int            // the highest cluster version that this build supports
	BuildLevels    map[string]int // of the living members by name, this node included, from gossip

	Err error // why the replica has ended for good; see [Engine.Err]
}

// Status returns this node's view of the consensus. It does not block on anything
// remote.
func (e *Engine) Status() Status {
	s := e.quorumStatus()
	e.hideSuperseded(&s)
	s.StorageBlocked, s.DiskFull = e.blocked.state()
	s.ErasureOverdue, s.Err = e.erasureOverdue(), e.Err()
	s.ClusterVersion, s.BuildLevel, s.BuildLevels = e.versions.Cluster(), e.versions.Level, e.buildLevels()
	if g := e.founder.Genesis(); g != nil {
		s.Founder = nameOf(g, g.Founder)
	}
	if v := e.replica(); v != nil {
		s.Applied, s.Hash = v.State()
		s.QueuedWrites, s.Fsync = v.QueuedWrites(), v.SyncTime()
		s.MissingStandbys = v.MissingStandbys()
	}
	held := e.driver.Backlog()
	s.HeldWrites, s.HeldWritesTotal = held.Calls, held.Total
	return s
}

// quorumStatus returns the fields of Status that describe the leader and the voters. It does not
// wait for the state machine.
func (e *Engine) quorumStatus() Status {
	s := Status{Voters: e.voterNames(), Standbys: e.standbyNames()}
	member := e.member()
	follows := e.findLeader(&s, member)
	if s.Leader == "" || e.ctx.Err() != nil {
		s.Leader, s.Lag = "", nil
		return s
	}
	if r := e.reported.Load(); r.describes(&s) {
		s.Tolerates = r.tolerates
		if member == nil || !follows {
			s.Voters, s.Standbys = slices.Clone(r.voters), slices.Clone(r.standbys)
		}
		return s
	}
	halves := [][]string{s.Voters}
	if member != nil {
		halves = member.Configurations()
	}
	counted := s
	if s.Lag == nil {
		counted.Lag = e.runningVoters()
	}
	s.Tolerates = len(s.Voters)
	// While voters are replaced a majority of each half is needed, so that the weaker one counts.
	for _, half := range halves {
		s.Tolerates = min(s.Tolerates, counted.spare(half))
	}
	return s
}

// findLeader sets the Term, Leader and Lag of s. It reports whether they come from this node's replica.
func (e *Engine) findLeader(s *Status, member *voter.Voter) (follows bool) {
	s.Term, _, _ = e.hint.Read()
	if v := e.replica(); v != nil {
		term, leader, lag := v.LeaderStatus(e.driver.Linked())
		s.Term = max(s.Term, term)
		if follows = leader != ""; follows {
			s.Term, s.Leader, s.Lag = term, leader, lag
		}
	}
	// A working replica notices the loss of its leader before a direct link to that leader does.
	if l := e.driver.RemoteLink(); !follows && l != nil && e.answers(l) && (l.Relayed || member == nil || member.Silenced()) {
		if term, leader := l.Leader(); leader != "" {
			s.Term, s.Leader = term, leader
		}
	}
	return follows
}

// answers reports whether l shows a leader: it is not paused, or its node is known to be only late.
func (e *Engine) answers(l *client.RemoteLink) bool {
	if e.driver.Linked() {
		return true
	}
	late := lag.Of(e)
	return late.Noticeable() && late.Voter == l.Name
}

// reportLeader calls Config.OnLeader until ctx ends.
func (e *Engine) reportLeader(ctx context.Context) {
	for {
		changed := e.changed()
		_, _, hinted := e.hint.Read()
		var s Status
		if e.findLeader(&s, e.member()); ctx.Err() != nil {
			return
		}
		e.cfg.OnLeader(s.Leader, s.Term)
		// A replica also loses touch by silence, which no channel announces.
		var again <-chan time.Time
		if e.replica() != nil {
			again = time.After(e.cfg.Pace.ElectionTimeout() / 2)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-hinted:
		case <-e.driver.Relinked():
		case <-again:
		}
	}
}

// ClusterVersion returns the ClusterVersion of Status, without waiting for the state machine.
func (e *Engine) ClusterVersion() int { return e.versions.Cluster() }

// runningVoters returns, in the form of Status.Lag, the nodes that gossip shows with a running
// replica under the raft id of their seat.
func (e *Engine) runningVoters() map[string]uint64 {
	running := map[string]uint64{}
	if v := e.replica(); v != nil && !v.Silenced() && v.Votes() {
		running[e.cfg.Name] = 0
	}
	cluster, seats := protocol.ClusterTag(e.hash()), e.voterSeats()
	for _, p := range e.cfg.Roster.Peers() {
		// A node that has just bootstrapped may not have announced its cluster yet.
		foreign := p.Phase == config.PhaseFormed && p.Cluster != cluster
		wiped := p.RaftID != 0 && slices.ContainsFunc(seats, func(s command.Seat) bool { return s.Name == p.Name && s.ID != p.RaftID })
		if !p.Dead && !p.Sick && !foreign && !wiped {
			running[p.Name] = 0
		}
	}
	return running
}

// spare returns how many of these voters may fail and leave a majority of them running.
func (s *Status) spare(voters []string) int {
	up := 0
	for _, name := range voters {
		if _, follows := s.Lag[name]; follows || s.Lag == nil || name == s.Leader {
			up++
		}
	}
	return max(0, up-len(voters)/2-1)
}

// unreadyReason says why the replica of this node is not current although a leader takes its calls.
func (e *Engine) unreadyReason() string {
	switch v, blocked, late := e.replica(), e.blocked.reason(), lag.Of(e); {
	case blocked != "":
		return blocked
	case late.Noticeable():
		return "the replica of this node has not answered in time; " + late.String()
	case v != nil && v.Silenced():
		return "the disk of this node does not respond"
	case v != nil && v.OutOfTouch() && !v.Behind():
		return "the replica of this node does not reach the leader"
	case v != nil && v.SyncTime() >= lag.SlowDisk:
		return "the replica of this node has not caught up with the leader, and its disk takes " + v.SyncTime().Round(time.Millisecond).String() + " for an fsync"
	}
	return "the replica of this node has not caught up with the leader"
}
