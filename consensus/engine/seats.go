package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/transport"
)

const askSeated = time.Second // a replica that hears nothing for so long asks whether it was removed

// askGroup times askSeated is between two questions of a node outside the
// group about who sits where.
const askGroup = 5

// member returns this node's replica if that has seen its own seat, else nil: before,
// it may lack nearly all of the log, and reads are better made elsewhere.
func (e *Engine) member() *voter.Voter {
	if v := e.replica(); v != nil && v.IsMember() {
		return v
	}
	return nil
}

// voterNames returns who votes: as this node's replica knows, else as a voter has told,
// before that those of the founding; with those who say so by gossip.
func (e *Engine) voterNames() []string {
	if v := e.member(); v != nil {
		return v.VoterNames()
	}
	known := e.told.Load()
	if g := e.founder.Genesis(); known == nil && g != nil {
		known = &voter.Members{All: voter.InitialMembers(g)}
		for i := range known.All {
			known.All[i].Voter = true
		}
	}
	if known == nil {
		return nil
	}
	names := known.Names(true)
	// The votes may have changed hands since somebody told this node. Who says that it
	// votes is worth a question.
	for _, n := range e.seenVoters() {
		if !slices.Contains(names, n) {
			names = append(names, n)
		}
	}
	return names
}

// standbyNames returns who follows the log without a vote.
func (e *Engine) standbyNames() []string {
	if v := e.member(); v != nil {
		return v.StandbyNames()
	}
	if told := e.told.Load(); told != nil {
		return told.Names(false)
	}
	return nil
}

// seenVoters returns the living peers that say by gossip that they vote, by raft id.
func (e *Engine) seenVoters() (names []string) {
	cluster := protocol.ClusterTag(e.hash())
	seen := slices.DeleteFunc(e.cfg.Roster.Peers(), func(p config.Peer) bool {
		return p.Phase != config.PhaseFormed || p.Cluster != cluster || !p.Voter || p.Dead
	})
	slices.SortFunc(seen, func(a, b config.Peer) int { return cmp.Compare(a.RaftID, b.RaftID) })
	for _, p := range seen {
		names = append(names, p.Name)
	}
	return names
}

func (e *Engine) seatRequest(id uint64) []byte { return voter.AppendIDRequest(e.hash(), id) }

// seatRequested reads what seatRequest wrote, and refuses it from another cluster.
func (e *Engine) seatRequested(req []byte) (id uint64, err error) {
	return voter.ReadIDRequest(e.hash(), req)
}

// answerInvite begins to follow the log, as the leader asks once this node has its seat. A node without a
// directory also asks for the lineage, because its cluster may have re-formed. It does not wait for the
// answer, which takes fewer round trips than a promotion, so a voter that leaves is not held up.
func (e *Engine) answerInvite(_ context.Context, from transport.Peer, req []byte) ([]byte, error) {
	id, err := e.seatRequested(req)
	if err != nil {
		return nil, err
	}
	if id != e.founder.Identity().RaftID || e.cfg.NonVoter {
		return nil, &transport.RemoteError{Code: transport.Invalid, Message: fmt.Sprintf("%s does not go by %x or does not want to vote", e.cfg.Name, id)}
	}
	if e.cfg.Dir == "" && e.replica() == nil {
		e.background(func() { e.askLineage(e.ctx, from.Name) })
	}
	if e.departure.active() {
		return nil, &transport.RemoteError{Code: transport.Unavailable, Message: e.cfg.Name + " is leaving"}
	}
	already := e.replica() != nil // the leader asks until it hears the replica
	failed := e.Err() != nil
	if err := e.enterAs(id); err != nil {
		if !failed && e.Err() != nil {
			e.cfg.Logger.Error("consensus: this node cannot become a standby; fix the cause, and restart it on the same directory", "err", err)
		}
		return nil, err
	}
	if !already {
		e.cfg.Logger.Info("consensus: this node follows the log", "invited by", from.Name)
	}
	return nil, nil
}

// mind watches this node's own membership until ctx ends. A removed member hears nothing any more,
// so it has to ask. That includes a node that was added and removed while it was away, and never
// started a replica. The directory then gets a new Raft ID and is a newcomer (protocol 29).
func (e *Engine) mind(ctx context.Context) {
	ticker := time.NewTicker(askSeated)
	defer ticker.Stop()
	asked := 0
	var strangers []string
	var retired retiredLog
	for turn := 0; ; turn++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		strangers = e.warnOfStrangers(strangers)
		if e.blocked.ended() {
			e.cfg.Logger.Info("consensus: storage is no longer blocked")
		}
		e.dropRetiredLog(&retired)
		e.watchErasure(ctx, retired.exists)
		v, id := e.replica(), e.founder.Identity().RaftID
		lost := v != nil && v.MemberStatus(id) == voter.MemberRemoved
		if lost && e.cfg.Dir != "" && !e.driver.Linked() {
			// Until another node answers, only this replica knows which voters the node waits for.
			e.told.Store(v.Members())
			lost = false
		}
		// A replica asks after a second without a leader. There may be none, or it may have been removed.
		if v == nil && turn%askGroup == 0 || v != nil && !v.HeardLeader() && v.Leader() == nil {
			asked++
			lost = e.askSeats(ctx, id, asked) == voter.MemberRemoved || lost
		}
		// A leaving node keeps its log: it may be needed for a recovery.
		if lost && !e.departure.active() {
			if err := e.retire(ctx, v); err != nil {
				e.fail(fmt.Errorf("replace the removed Raft ID: %w", err))
			}
		}
	}
}

// askSeats asks one voter, another one each turn, what became of a raft id and who sits
// where.
func (e *Engine) askSeats(ctx context.Context, id uint64, turn int) byte {
	names := slices.DeleteFunc(append(e.seenVoters(), e.voterNames()...), func(n string) bool { return n == e.cfg.Name })
	if len(names) == 0 {
		return voter.MemberUnknown
	}
	name := names[turn%len(names)]
	limited, cancel := e.requestContext(ctx)
	defer cancel()
	b, err := e.cfg.Transport.Call(limited, name, voter.MethodMembers, e.seatRequest(id))
	knows, all, bad := voter.ReadMembers(b)
	if err != nil || bad != nil || len(all.All) == 0 || knows == voter.MemberRemoved && !e.mayRemove(ctx, name) {
		return voter.MemberUnknown
	}
	e.told.Store(all)
	return knows
}

// retire gives the directory a new Raft ID after its ID was removed, and ends the replica v, if there
// is one. A log on disk may be the last copy, so it stays until dropRetiredLog finds it replaced.
// A replica that has failed keeps its ID.
func (e *Engine) retire(ctx context.Context, v *voter.Voter) error {
	e.entry <- struct{}{}
	defer func() { <-e.entry }()
	e.mu.Lock()
	if e.voter != v || e.err != nil || e.ctx.Err() != nil {
		e.mu.Unlock()
		return nil
	}
	e.voter = nil
	e.broadcast()
	e.mu.Unlock()
	e.cfg.Logger.Info("consensus: the group has removed this node's replica, which comes back as a newcomer", "id", e.founder.Identity().RaftID)
	if v != nil {
		// No more than a warning, because the log is never written again.
		if err := v.Stop(); err != nil {
			e.cfg.Logger.Warn("consensus: the log of the removed replica", "err", err)
		}
	}
	// If the node stops meanwhile, its next start asks again.
	if err := e.outlast(ctx, "the new identity", e.founder.Renew); err != nil || ctx.Err() != nil {
		return err
	}
	if e.cfg.Dir == "" {
		if err := e.store.DropLog(); err != nil {
			return err
		}
	}
	// live then tells gossip of the new id, by which the leader finds a newcomer.
	e.wake()
	return nil
}
