package engine

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// Two nodes meet by exchanging their forming.Standing. Members use methodMeet, and any other node is
// called at its address. An empty request only asks.
const methodMeet = "group/meet"

// rivalry is what a node remembers about meetings with other groups.
type rivalry struct {
	superseded context.Context // see localstate.Replica.Superseded
	supersede  context.CancelCauseFunc
	verdict    atomic.Uint32 // the forming.Verdict by which this node stops

	confirmed atomic.Pointer[time.Time]   // when the store last raised no doubt; see forming.Standing.Unconfirmed
	beside    atomic.Pointer[coexistence] // the last meeting that left two states

	lastLed atomic.Pointer[time.Time]      // when it last had a leader of its own group, or else joined
	beaten  atomic.Pointer[forming.Group]  // the last group that has given way to this node's
	lead    atomic.Pointer[netip.AddrPort] // the leader of a serving group, after a meeting that has decided nothing
}

// leaderless records whether the node has a leader now, and returns for how long it has had none.
func (r *rivalry) leaderless(led bool) time.Duration {
	if led || r.lastLed.Load() == nil {
		r.lastLed.Store(new(time.Now()))
	}
	if led {
		return 0
	}
	return max(time.Since(*r.lastLed.Load()), time.Nanosecond)
}

// readStanding decodes a standing. Only a node that may vote can speak for a group.
func (e *Engine) readStanding(who transport.Identity, b []byte) (s forming.Standing, err error) {
	err = wire.Unmarshal(b, &s)
	s.Name, s.MayVote = who.Name, s.MayVote && (e.cfg.Access == nil || e.cfg.Access.Allows(who, permit.Vote))
	return s, err
}

func (e *Engine) answerMember(ctx context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	who, _ := transport.IdentityOf(ctx)
	return e.answerMeeting(who, req), nil
}

func (e *Engine) answerMeeting(who transport.Identity, req []byte) []byte {
	own := e.introduction()
	if other, err := e.readStanding(who, req); err == nil {
		if other.Group == own.Group {
			own = e.standing()
		}
		e.met(own, other, false)
	}
	b, _ := wire.Marshal(&own) // it has only plain fields
	return b
}

// meetAt meets the node at an address, and returns its standing.
func (e *Engine) meetAt(ctx context.Context, addr netip.AddrPort) (forming.Standing, error) {
	own := e.introduction()
	req, _ := wire.Marshal(&own)
	who, b, err := e.cfg.Transport.CallAt(ctx, addr, req)
	if err != nil {
		return forming.Standing{}, err
	}
	other, err := e.readStanding(who, b)
	if err == nil {
		e.met(own, other, true)
	}
	return other, err
}

// meetMember meets a node of this cluster, and returns its standing.
func (e *Engine) meetMember(ctx context.Context, name string) (forming.Standing, error) {
	ctx, cancel := e.requestContext(ctx)
	defer cancel()
	own := e.standing()
	req, _ := wire.Marshal(&own)
	var who transport.Identity
	b, err := e.cfg.Transport.CallIf(ctx, name, methodMeet, req, func(ctx context.Context, _ transport.Peer) error {
		who, _ = transport.IdentityOf(ctx)
		return nil
	})
	if err != nil {
		return forming.Standing{}, err
	}
	other, err := e.readStanding(who, b)
	if err == nil {
		e.met(own, other, true)
	}
	return other, err
}

// askLineage learns the lineage of a re-formed group from its leader. At first no other node knows it, and a
// group that has lost it cannot be ranked in a meeting. After a failure, learnLineage asks again.
// The leader's right to vote was checked with its invitation.
func (e *Engine) askLineage(ctx context.Context, leader string) {
	ctx, cancel := e.requestContext(ctx)
	defer cancel()
	var s forming.Standing
	b, err := e.cfg.Transport.Call(ctx, leader, methodMeet, nil)
	if err == nil && wire.Unmarshal(b, &s) == nil && s.Group.Epoch != 0 {
		e.lineage.merge(s.Group, s.Lineage)
	}
}

// mayRemove reports whether a peer's word that this node was removed is to be believed. Another group of the
// cluster has removed all earlier members, but whether a replica gives up its state for that group is for
// their meeting to decide.
func (e *Engine) mayRemove(ctx context.Context, peer string) bool {
	own := e.standing()
	if !own.HasState || own.Durable || e.cfg.ReviveAfter == 0 {
		return true
	}
	other, err := e.meetMember(ctx, peer)
	return err == nil && other.Group == own.Group
}

// Ask implements localstate.Replica.
func (s localState) Ask(ctx context.Context, addrs []string) []forming.Standing {
	ctx, cancel := s.e.requestContext(ctx)
	defer cancel()
	all := make([]forming.Standing, len(addrs))
	var wg sync.WaitGroup
	for i, text := range addrs {
		wg.Go(func() {
			if addr, err := netip.ParseAddrPort(text); err == nil {
				if who, b, err := s.e.cfg.Transport.CallAt(ctx, addr, nil); err == nil {
					all[i], _ = s.e.readStanding(who, b)
				}
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(all, func(s forming.Standing) bool { return !s.MayVote })
}

// met acts on an exchange of standings. It does not block.
func (e *Engine) met(own, other forming.Standing, asked bool) {
	switch {
	case e.cfg.ReviveAfter == 0:
		return
	case own.Group.Cluster == 0 && other.HasState && other.MayVote:
		e.founder.Called(other.Name)
	case own.Group.Cluster == 0 && other.Leaderless > 0 && other.Leaderless < other.Lease:
		e.founder.Outwait(other.Name, other.Lease-other.Leaderless)
	case own.Group == other.Group && own.Group == e.group() && other.MayVote:
		if other.Unconfirmed {
			e.rivalry.confirmed.CompareAndSwap(nil, new(time.Time))
		}
		e.rivalry.confirmed.CompareAndSwap(nil, new(time.Now()))
		e.lineage.merge(own.Group, other.Lineage)
		if !asked && other.Yielded != (forming.Group{}) {
			e.rivalry.beaten.Store(&other.Yielded)
		}
	case forming.Coexist(own, other):
		e.rivalry.beside.Store(&coexistence{own.Group, other.Name, !own.Serves(), time.Now()})
	}

	told := !asked && other.Superseded && other.MayVote && own.Serves() && own.Group != other.Group // see giveWay
	if told || (other.MayVote && forming.Meet(other, own, !asked) == forming.StopGroup) {
		e.prevail(own, other)
	}

	verdict := forming.Meet(own, other, asked)
	if beaten := e.rivalry.beaten.Load(); verdict == forming.StopGroup && beaten != nil && *beaten == other.Group {
		return // the news has not reached all of its nodes yet
	}
	if addr, err := netip.ParseAddrPort(other.LeaderAddr); err == nil && verdict == forming.Stay && other.MayVote && own.Serves() && own.Group != other.Group {
		e.rivalry.lead.Store(&addr) // the two leaders may have to meet, and neither need know of the other
	}

	e.obey(verdict, own.Group, other, display.Name(other.Name))
}

// obey acts on a verdict about a group. witness has shown this node the other group. It does not block.
func (e *Engine) obey(verdict forming.Verdict, about forming.Group, other forming.Standing, witness string) {
	switch verdict {
	case forming.Rejoin:
		e.background(func() { e.rejoin(about) })
	case forming.StopNode, forming.StopGroup:
		e.giveWay(verdict, about, other, witness)
	case forming.Pause:
		reason := fmt.Sprintf("%s (generation %d, according to %s); run 'clatter backup save --stale FILE'; "+
			"if the other cluster is unwanted, stop it and move the files of its generation away; "+
			"then restore this cluster's access to the backup store",
			forming.Paused, other.Lineage.Generation, witness)
		if v := e.replica(); v != nil && e.group() == about && v.Pause(&reason) && v.Leader() != nil {
			e.cfg.Logger.Error("consensus: "+reason, "node", e.cfg.Name)
		}
	default:
	}
}

// prevail records that the group of other gives way to this node's. The first time, it tells the other replicas and logs it.
func (e *Engine) prevail(own, other forming.Standing) {
	if last := e.rivalry.beaten.Swap(&other.Group); last != nil && *last == other.Group {
		return
	}
	for _, p := range e.cfg.Roster.Peers() {
		if p.Spoken && !p.Dead && !p.Leaving {
			e.background(func() { _, _ = e.meetMember(e.ctx, p.Name) })
		}
	}
	if !other.HasState {
		return
	}
	log := e.cfg.Logger.With("node", e.cfg.Name, "other", display.Name(other.Name))
	if e.founder.Genesis().Seeded && own.Lineage.Origin != other.Lineage.Origin {
		log = log.With("advice", forming.TokenAdvice)
	}
	log.Warn("consensus: a second cluster of the same name gives way to this one; it may have granted the same locks, and its writes are not merged")
}

// rejoin drops this node's replica of a group that has been re-formed without it.
func (e *Engine) rejoin(lost forming.Group) {
	if v := e.replica(); v != nil && e.group() == lost && !e.departure.active() {
		if err := e.retire(e.ctx, v); err != nil {
			e.fail(fmt.Errorf("replace the Raft ID of a lost group: %w", err))
		}
	}
}

// giveWay stops this node for good, and with forming.StopGroup tells both groups. witness has shown it the
// other group. A verdict about a group that the node has left since is void. It does not block.
func (e *Engine) giveWay(verdict forming.Verdict, about forming.Group, other forming.Standing, witness string) {
	own := e.standing()
	if own.Group != about || !e.rivalry.verdict.CompareAndSwap(uint32(forming.Stay), uint32(verdict)) {
		return
	}

	cause := fmt.Errorf("%w: %s; restart this node, so that it joins that cluster", outcome.ErrSuperseded, whySuperseded(own, other, witness))
	e.background(func() {
		e.cfg.Logger.Error("consensus: this node stops, because another cluster has taken the place of its own", "node", e.cfg.Name, "err", cause)
		e.founder.Withdraw()
		if v := e.replica(); v != nil {
			v.Seal()
		}

		var wg sync.WaitGroup
		for _, p := range e.cfg.Roster.Peers() {
			if verdict == forming.StopGroup && !p.Dead && !p.Leaving {
				wg.Go(func() { _, _ = e.meetMember(e.ctx, p.Name) }) // one that is missed becomes stranded
			}
		}
		for _, p := range e.strangers() {
			if verdict == forming.StopGroup && p.Spoken && p.Cluster == other.Group.Cluster {
				wg.Go(func() { // so that it calls these nodes after their restart
					ctx, cancel := e.requestContext(e.ctx)
					defer cancel()
					_, _ = e.meetAt(ctx, p.Addr)
				})
			}
		}
		wg.Wait()

		e.rivalry.supersede(cause)
	})
}

func whySuperseded(own, other forming.Standing, witness string) string {
	switch {
	case own.Group == other.Group:
		return witness + " has found that this cluster must give way to another one"
	case own.Unseeded:
		return "this cluster has no state yet, and " + witness + " belongs to another one"
	case !own.Serves():
		return "this node has no leader, and " + witness + " knows of another cluster of the same name"
	case own.Lineage.Origin == other.Lineage.Origin:
		return fmt.Sprintf("according to %s, generation %d continues this cluster, which has generation %d",
			witness, other.Lineage.Generation, own.Lineage.Generation)
	}
	return fmt.Sprintf("according to %s, another cluster of the same name has a history of %v, and this one of %v",
		witness, other.Lineage.Age.Round(time.Second), own.Lineage.Age.Round(time.Second))
}
