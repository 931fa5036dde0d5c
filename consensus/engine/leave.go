package engine

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/core/voters"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/transport"
)

const (
	// leaderlessWait is how long Leave looks for a leader while gossip shows a quorum. It outlasts
	// failure detection.
	leaderlessWait = 30 * time.Second

	// finishWait is how long Leave waits for its standby slot to go. A voter waits twice as long for
	// other leaving nodes.
	finishWait = 30 * time.Second
)

// departure is this node's own intent to leave.
type departure struct {
	quorumStays atomic.Bool // the node keeps its vote, and the others have a quorum without it

	mu     sync.Mutex // guards what follows
	begun  bool
	done   bool // Leave has returned nil
	intent voter.LeaveFlags
}

// add sets flags, and returns all that are set and whether this is the first call.
func (d *departure) add(flags voter.LeaveFlags) (all voter.LeaveFlags, first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	first, d.begun = !d.begun, true
	d.intent |= flags
	return d.intent, first
}

// active reports whether the node has begun to leave.
func (d *departure) active() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.begun
}

// BeginLeave tells the leader, in the background, that this node is about to stop. From then on the
// node is not chosen as a voter or standby, and its vote and leadership start moving to members
// that stay. It keeps serving calls. permanent says that it will not come back.
//
// BeginLeave cannot be undone and may be called again. [Engine.Leave] completes it.
func (e *Engine) BeginLeave(permanent bool) {
	var flags voter.LeaveFlags
	if permanent {
		flags = voter.LeavePermanent
	}
	if _, first := e.departure.add(flags); first {
		e.background(func() { e.announceLeave(e.ctx) })
	}
}

// announceLeave keeps whoever leads informed until Leave takes over.
func (e *Engine) announceLeave(ctx context.Context) {
	// A new leader is known just before it serves, and may give this node its vote back two ticks later. The
	// first retries must come sooner than that.
	retry := wait.Backoff{First: e.cfg.Pace.Tick / 8, Max: 2 * e.cfg.Pace.Tick}
	for ctx.Err() == nil {
		_, _, hintChanged := e.hint.Read()
		flags, _ := e.departure.add(0)
		if flags&voter.LeaveDrained != 0 {
			return
		}
		pause := time.Second
		if _, err := e.askToDepart(ctx, flags); err != nil {
			pause = retry.Next()
		}
		wait.Await(ctx, pause, hintChanged, nil)
		select {
		case <-hintChanged:
			retry.Reset()
		default:
		}
	}
}

// Leave hands this node's vote and leadership to members that stay, and gives up its standby slot.
// It waits while such a member could take over, and returns an error if ctx ends first.
//
// If no member can take over, a node with a Dir keeps its vote and is expected back, and the log
// warns if the quorum goes with it. A node without a Dir, or one that leaves permanently (see
// [Engine.BeginLeave]), shrinks the voter set instead. A permanent leave that keeps its vote while
// other members depend on it returns a *[consensus.SeatError].
func (e *Engine) Leave(ctx context.Context) error {
	e.departure.add(voter.LeaveDrained)
	defer e.founder.Withdraw()
	if err := e.handOver(ctx); err != nil {
		return err
	}
	e.departure.mu.Lock()
	defer e.departure.mu.Unlock()
	e.departure.done = true
	return nil
}

// Departed reports whether a call of [Engine.Leave] has succeeded.
func (e *Engine) Departed() bool {
	e.departure.mu.Lock()
	defer e.departure.mu.Unlock()
	return e.departure.done
}

func (e *Engine) handOver(ctx context.Context) error {
	if e.founder.Genesis() == nil {
		return nil
	}
	verdict, err := e.awaitVerdict(ctx)
	if err != nil {
		return err
	}
	if verdict == voters.Released {
		return nil
	}
	e.departure.quorumStays.Store(verdict == voters.Kept)
	if verdict == voters.KeptQuorum {
		e.warnOfLostQuorum()
	} else if err := e.Resign(ctx); err != nil {
		return err
	}
	if flags, _ := e.departure.add(0); flags&voter.LeavePermanent != 0 {
		return e.notDecommissioned(verdict)
	}
	return nil
}

// awaitVerdict asks the leader until this node may stop. It returns Released, Kept or KeptQuorum.
func (e *Engine) awaitVerdict(ctx context.Context) (voters.Verdict, error) {
	began := time.Now()
	// Half of the time is kept back from what is optional: a successor for a vote that can be
	// removed instead, and giving up the standby slot.
	urgent := began.Add(finishWait)
	if deadline, ok := ctx.Deadline(); ok {
		urgent = began.Add(min(finishWait, deadline.Sub(began)/2))
	}

	verdict, heard := voters.HandingOver, began
	for {
		_, _, hintChanged := e.hint.Read()
		flags, _ := e.departure.add(0)
		late := time.Now().After(urgent)
		if late {
			flags |= voter.LeaveUrgent
		}

		answer, err := e.askToDepart(ctx, flags)
		if err == nil {
			verdict, heard = answer, time.Now()
		}

		// A voter waits longer: nodes that stop with it need its vote after their handlers have drained.
		waited := late && (time.Since(began) > 2*finishWait || e.ownVerdict() == voters.Released)
		switch {
		case e.ctx.Err() != nil:
			return 0, fmt.Errorf("leave: %w", consensus.ErrClosed)
		case err == nil && verdict != voters.HandingOver && verdict != voters.Finishing:
			return verdict, nil
		case verdict == voters.Finishing && (waited || ctx.Err() != nil), err != nil && !e.worthAsking(time.Since(heard)):
			return e.ownVerdict(), nil
		case ctx.Err() != nil && e.ownVerdict() == voters.Released:
			return voters.Released, nil
		case ctx.Err() != nil:
			return 0, fmt.Errorf("this node is still a voter; start it again, or call Admin.Remove on another node: %w", context.Cause(ctx))
		case time.Since(heard) > lag.Of(e).Stretch(leaderlessWait):
			return 0, fmt.Errorf("this node is still a voter; start it again, or call Admin.Remove on another node: %w: %w", consensus.ErrNoQuorum, err)
		}

		wait.Await(ctx, e.cfg.Pace.Tick, hintChanged, nil)
	}
}

// askToDepart tells the leader once that this node is leaving.
func (e *Engine) askToDepart(ctx context.Context, flags voter.LeaveFlags) (voters.Verdict, error) {
	req := append(e.seatRequest(e.founder.Identity().RaftID), byte(flags))
	b, err := e.askLeaderAboutSeat(ctx, voter.MethodDepart, req, e.server.AnswerDepart)
	if err != nil {
		return 0, err
	}
	if len(b) == 0 || voters.Verdict(b[0]) > voters.KeptQuorum {
		return 0, protocol.ErrMalformed
	}
	return voters.Verdict(b[0]), nil
}

// askLeaderAboutSeat sends one request to the leader, or has local answer it if this node leads.
func (e *Engine) askLeaderAboutSeat(
	ctx context.Context,
	method string,
	req []byte,
	local func(context.Context, transport.Peer, []byte) ([]byte, error),
) ([]byte, error) {
	ctx, cancel := e.requestContext(ctx)
	defer cancel()
	if _, leader, _ := e.hint.Read(); leader != "" && leader != e.cfg.Name {
		return e.cfg.Transport.Call(ctx, leader, method, req)
	}
	return local(ctx, transport.Peer{Name: e.cfg.Name, Boot: e.cfg.Boot}, req)
}

// worthAsking reports whether Leave should go on after no leader has answered for so long. That a voter
// has failed is only a guess of gossip, and is out of date after a partition. So it counts only when
// there has been time for an election, and Raft has no leader either.
func (e *Engine) worthAsking(silence time.Duration) bool {
	v := e.replica()
	if v == nil || e.quorumHasLeft() {
		return false
	}
	if electing := silence < 3*lag.Of(e).Stretch(e.cfg.Pace.ElectionTimeout()); electing || !v.Votes() {
		return electing
	}
	if !v.Position().Leaderless {
		return true
	}
	if !e.quorumRuns(true) {
		return false
	}
	if flags, _ := e.departure.add(0); flags&voter.LeavePermanent != 0 || e.cfg.Dir == "" {
		return true
	}
	seats := e.voterSeats()
	return slices.ContainsFunc(e.cfg.Roster.Peers(), func(p config.Peer) bool {
		votes := slices.ContainsFunc(seats, func(s command.Seat) bool { return s.ID == p.RaftID })
		return p.Phase == config.PhaseFormed && !votes && !p.Dead && !p.Leaving && !p.NonVoter && !p.Sick && !p.NoDir
	})
}

// ownVerdict is the verdict as far as this node can tell without the leader.
func (e *Engine) ownVerdict() voters.Verdict {
	switch v := e.replica(); {
	case v == nil || !v.Votes():
		return voters.Released
	case e.quorumRuns(false):
		return voters.Kept
	}
	return voters.KeptQuorum
}

// quorumHasLeft reports whether so many voters have announced their end that no quorum remains. Gossip
// lists voters that have failed, but not those that have left.
func (e *Engine) quorumHasLeft() bool {
	return !e.majority(true, func(p *config.Peer) bool { return !p.Leaving && !p.Sick })
}

// quorumRuns reports whether gossip shows a majority of the voters running, with or without this node.
func (e *Engine) quorumRuns(withSelf bool) bool {
	return e.majority(withSelf, func(p *config.Peer) bool { return !p.Dead && !p.Leaving && !p.Sick })
}

// majority reports whether the peers that count are a majority of the voters, with or without this node.
func (e *Engine) majority(withSelf bool, counts func(*config.Peer) bool) bool {
	running := map[uint64]bool{e.founder.Identity().RaftID: withSelf}
	for _, p := range e.cfg.Roster.Peers() {
		running[p.RaftID] = counts(&p)
	}
	seats, up := e.voterSeats(), 0
	for _, s := range seats {
		if running[s.ID] {
			up++
		}
	}
	return up > len(seats)/2
}

// dependents returns the other running members that have not announced that they leave for good.
func (e *Engine) dependents() (names []string) {
	v := e.replica()
	for _, p := range e.cfg.Roster.Peers() {
		if !p.Dead && !p.Leaving && (v == nil || !v.LeavesForGood(&p)) {
			names = append(names, p.Name)
		}
	}
	return names
}

func (e *Engine) warnOfLostQuorum() {
	var names []string
	for _, s := range e.voterSeats() {
		names = append(names, s.Name)
	}
	switch {
	case len(names) == 1 && len(e.dependents()) == 0: // the whole cluster stops with this node
	case e.cfg.Dir == "":
		e.cfg.Logger.Warn("consensus: the cluster has no quorum without this node, which has no data directory; "+
			"check whether a majority of the voters still runs or can restart; only if not, stop all nodes at the same time and start them again, "+
			"which bootstraps a new, empty cluster unless it has a backup store",
			"node", e.cfg.Name, "voters", list(names))
	default:
		e.cfg.Logger.Warn("consensus: this node keeps its vote, and the cluster has no quorum without it; "+
			"start a majority of the voters again with their data directories, and use Decommission to remove nodes for good",
			"node", e.cfg.Name, "voters", list(names))
	}
}

// notDecommissioned explains why a permanent leave has kept its vote. It is nil if the cluster
// ends with this node.
func (e *Engine) notDecommissioned(verdict voters.Verdict) error {
	reason := "it is still a voter, because the leader is unreachable (call Admin.Remove on another node)"
	switch sole := len(e.voterSeats()) == 1; {
	case sole && len(e.dependents()) == 0:
		return nil
	case sole:
		reason = "it is the last voter and no member can replace it (start it again with its directory, add a node that can vote, and repeat the call)"
	case verdict == voters.KeptQuorum:
		reason = "it is still a voter, because there is no quorum " +
			"(keep its directory, start it and the other voters, and repeat the call)"
	}
	return &consensus.SeatError{Order: "decommission", Node: e.cfg.Name, Reason: reason}
}
