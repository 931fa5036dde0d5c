package replica

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/machine"
)

// Config says which replica this is and how it behaves.
type Config struct {
	// ID is the raft id: not 0, and never used for another log.
	ID uint64

	// Proposer marks the entries that are packed here, as Stamp.Proposer: the raft id mixed with
	// a boot, so that no process takes the answers of the one before for its own.
	Proposer uint64

	// Storage is the log. Persist may write to it meanwhile.
	Storage raft.Storage

	// Machine is touched by ApplyEntries alone, under whatever lock the shell has.
	Machine *machine.Machine

	// Applied is the index of the snapshot from which Machine was restored.
	Applied uint64

	// ElectionTicks of silence, up to 2*ElectionTicks-1 of them, are followed by an election. The
	// number is drawn anew each time, so that two seldom stand at once.
	ElectionTicks int

	// HeartbeatTicks are between two heartbeats of a leader.
	HeartbeatTicks int

	// Tick is the time between two ticks in ns, default 20 ms. Now is compared with it: see
	// [Replica.Ready].
	Tick uint64

	// Depth is the number of appends in flight at which the leader pauses packing, for at most
	// maxBatchWait. The default is 2: one is written while the next one fills.
	Depth int

	// Logger is required. Its Panic must not return: see [NewLogger].
	Logger raft.Logger
}

const (
	defaultTick  = 20_000_000
	defaultDepth = 2

	maxAppendMsg   = 1 << 20  // bytes of one MsgApp
	maxInflight    = 256      // MsgApps to one follower
	maxInflightB   = 32 << 20 // and their bytes
	maxUncommitted = 64 << 20 // bytes; proposals are held back beyond it
	maxApplying    = 4 << 20  // bytes handed out to be applied and not acknowledged
	maxEarlyReads  = 64       // read rounds kept until the leader serves; more are lost
)

// Replica is one member of a raft group. See the package comment for who may call what.
type Replica struct {
	raw      *raft.RawNode
	id       uint64
	proposer uint64
	machine  *machine.Machine // ApplyEntries only
	log      raft.Storage
	err      error // what ended the replica; nil while it lives

	state raft.StateType // as of the last Ready
	term  uint64

	election uint64 // ns an election timeout lasts at least
	patience int    // the same in ticks
	hint     hint
	tie      tiebreak
	late     lateness
	depth    int
	flight   flight
	queues   [Lines]queue
	load     load
	backlog  backlog
	number   uint64            // of the last entry packed
	held     bool              // raft took no proposal; the next tick tries again
	early    []*raftpb.Message // read rounds that wait until this leader serves
	answers  []*raftpb.Message // to read rounds that raft was not asked for; they go with the next Ready

	unanswered unanswered
	watchdog   watchdog
	latencies  latencies
	candidacy  candidacy
	transfer   transfer

	office office
	timers timers // of the machine, as of the last response of ApplyEntries
	mono   uint64 // of the last turn
	excuse uint64 // how much of a gap after that turn the scheduling delay explains
	blind  uint64 // until then raft may take who is gone for live: the loop stood still
	expire []byte // the commands of the leader itself
	tick   []byte
	conf   *raftpb.ConfState // changed and not handed out yet

	restored uint64   // of the newest snapshot received: raft took its group when it came, before what was queued
	changing bool     // a change of the group is proposed and not applied
	voters   []uint64 // as raft has them; the new ones of a joint group
	joint    bool     // the group has old and new voters, and raft is to end that
	group    Group    // ApplyEntries only: the configuration as of the last entry applied
}

// New returns a replica that continues what is in cfg.Storage.
func New(cfg Config) (r *Replica, err error) {
	if cfg.Machine == nil {
		return nil, errors.New("replica: there is no machine")
	}
	if cfg.Logger == nil {
		return nil, errors.New("replica: there is no logger")
	}
	if cfg.Tick == 0 {
		cfg.Tick = defaultTick
	}
	if cfg.Depth == 0 {
		cfg.Depth = defaultDepth
	}
	r = &Replica{
		id: cfg.ID, proposer: cfg.Proposer, machine: cfg.Machine, log: cfg.Storage, depth: cfg.Depth,
		election: uint64(cfg.ElectionTicks) * cfg.Tick, patience: cfg.ElectionTicks, state: raft.StateFollower,
		unanswered: unanswered{},
		late:       lateness{tick: cfg.Tick, election: cfg.ElectionTicks, peers: map[uint64]*peerDelay{}},
	}
	r.prepare()
	if _, r.group.conf, err = cfg.Storage.InitialState(); err != nil {
		return nil, fmt.Errorf("replica %x: %w", cfg.ID, err)
	}
	r.voters, r.joint = r.group.conf.GetVoters(), isJoint(r.group.conf)
	// Raft panics on a log or a configuration that makes no sense.
	defer func() {
		if p := recover(); p != nil {
			r, err = nil, r.fatal("open", p)
		}
	}()
	r.raw, err = raft.NewRawNode(cfg.raft())
	if err != nil {
		return nil, fmt.Errorf("replica %x: %w", cfg.ID, err)
	}
	r.term = r.raw.BasicStatus().GetTerm()
	return r, nil
}

// raft is the configuration of the library. PreVote and CheckQuorum keep a returning node from
// disturbing a leader and a cut off leader from going on for ever. Reads by lease are not used: the
// library's leader looks for its quorum once in an election timeout only, and until then answers
// from its state although another one may have been elected. Followers do not forward proposals,
// because the leader stamps them.
func (c *Config) raft() *raft.Config {
	return &raft.Config{
		ID: c.ID, Storage: c.Storage, Applied: c.Applied, Logger: c.Logger,
		ElectionTick: c.ElectionTicks, HeartbeatTick: c.HeartbeatTicks,
		AsyncStorageWrites: true, PreVote: true, CheckQuorum: true, ReadOnlyOption: raft.ReadOnlySafe,
		DisableProposalForwarding: true, StepDownOnRemoval: true,
		MaxSizePerMsg: maxAppendMsg, MaxInflightMsgs: maxInflight, MaxInflightBytes: maxInflightB,
		MaxUncommittedEntriesSize: maxUncommitted, MaxCommittedSizePerReady: maxApplying,
	}
}

// Err returns what ended the replica, or nil while it lives. The shell asks after
// every turn of its loop.
func (r *Replica) Err() error { return r.err }

// Term returns the raft term as of the last Ready.
func (r *Replica) Term() uint64 { return r.term }

// Serving reports whether this replica leads and has applied the first entry of its
// term: only then are commands taken.
func (r *Replica) Serving() bool { return r.err == nil && r.office.serving }

// Status returns raft's own view, with the progress of followers at the leader. It
// allocates: it is for once a tick, not for every message.
func (r *Replica) Status() (s raft.Status) {
	defer r.contain("report the status")
	if r.err != nil {
		return raft.Status{BasicStatus: raft.BasicStatus{ID: r.id, HardState: &raftpb.HardState{}}}
	}
	return r.raw.Status()
}

// Changing reports whether a change of the group is proposed and not applied. More of
// them are refused meanwhile.
func (r *Replica) Changing() bool { return r.changing }

// Tick lets Config.Tick of time pass. After a stall the shell ticks no more often than it had
// planned before, whatever was missed: a burst would make the election timer run faster than
// time does, and call a leader lost whose messages wait to be taken. An election timeout also
// waits for the scheduling delay and for slow disks: see [Replica.Late] and [Replica.WatchDisk].
func (r *Replica) Tick() {
	defer r.contain("tick")
	if r.err != nil {
		return
	}
	r.held = false
	r.tie.tick()
	r.candidacy.ticks = max(0, r.candidacy.ticks-1)
	if r.awaitsSync() {
		r.late.count(0, 1)
	} else if r.late.takesTick(r.id, r.state, r.voters) {
		r.adopt()
		r.raw.Tick()
		r.continueTransfer()
	}
}

// Campaign starts an election now instead of after the election timeout.
func (r *Replica) Campaign() {
	defer r.contain("campaign")
	if r.err == nil {
		_ = r.raw.Campaign() // refused while a voter change is committed and not applied
	}
}

// Transfer hands the leadership to a voter as soon as that voter has the whole log. Commands stay queued
// meanwhile. The leader gives up after an election timeout, or after twice the time that the voter
// takes for an append if that is longer and the voter still answers. On other replicas it does nothing.
func (r *Replica) Transfer(to uint64) {
	defer r.contain("transfer the leadership")
	// Or raft would pass the wish of a follower on to the leader.
	if r.err == nil && r.raw.BasicStatus().RaftState == raft.StateLeader {
		r.raw.TransferLeader(to)
		r.transfer = transfer{}
		if v := r.latencies.of(to); v != nil && v.known {
			r.transfer = transfer{to, r.mono + min(2*max(v.mean, v.last), maxLatency)}
		}
	}
}

// Unreachable says that an append to a peer was lost. Its entries are sent again, one append at a
// time until the peer answers.
func (r *Replica) Unreachable(id uint64) {
	defer r.contain("mark a peer unreachable")
	if r.err == nil {
		delete(r.unanswered, id)
		r.raw.ReportUnreachable(id)
	}
}

// Step takes a message of a peer, or a response of the own storage that came from
// [Persist] or [Replica.ApplyEntries]. The shell has made sure that a peer's message
// is from whom it says it is, and is none of the two storage responses. Refused
// messages (ErrRefused) and those that raft has no use for are errors, but harm
// nothing; a *FatalError is the end.
//
// After a MsgSnap the shell calls [Replica.Ready] before it steps another response of
// ApplyEntries: only Ready shows whether raft took the snapshot's configuration, to which
// older changes must not be applied.
func (r *Replica) Step(m *raftpb.Message) (err error) {
	if r.err != nil {
		return r.err
	}
	defer func() {
		if r.err != nil {
			err = r.err
		}
	}()
	defer r.contain("step a message")
	if err := r.check(m); err != nil {
		return err
	}
	r.late.received(m, r.term)
	r.candidacy.received(m, r.term)
	switch m.GetType() {
	case raftpb.MsgStorageAppendResp:
		return r.stepWritten(m)
	case raftpb.MsgStorageApplyResp:
		return r.stepApplied(m)
	case raftpb.MsgAppResp:
		if r.answersEarlierTerm(m) {
			return nil
		}
		r.unanswered.settle(m)
		r.latencies.received(m, r.term)
	case raftpb.MsgSnap:
		m = r.readdress(m)
	case raftpb.MsgPreVote:
		if r.tie.drops(m) || r.ignoresPreVotes(m.GetTerm()) {
			return nil
		}
	case raftpb.MsgReadIndex:
		if r.fresh() {
			r.hold(m) // raft would keep any number of them
			return nil
		}
		if answer := r.witnessed(m); answer != nil {
			r.answers = append(r.answers, answer)
			return nil
		}
	}
	if err := r.raw.Step(m); err != nil {
		return err
	}
	r.heed(m)
	return nil
}
