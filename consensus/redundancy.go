package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/voters"
	"github.com/clatter-go/clatter/transport"
)

const (
	// methodShortfall takes a seat request, flags, and the caller's Voters and Standbys. The leader
	// answers flags and the reason of a voters.Shortfall.
	methodShortfall = "seats/shortfall"

	// uncertainWait is how long Ready waits for redundancy that may never come. It outlasts failure
	// detection, after which a voter that is down is certain.
	uncertainWait = 30 * time.Second

	// arrivalMemory is how long the leader counts a node that has asked it and that gossip does not show.
	arrivalMemory = 5 * time.Second

	// certainWarning is how long a certain shortfall lasts before it is logged.
	certainWarning = 10 * time.Second
)

// Flags of methodShortfall.
const (
	arrivalDurable = 1 << iota
	arrivalNonVoter
	arrivalFresh
	arrivalWasStandby
	shortfallCertain
)

// redundancy tracks whether this start of the node has restored the redundancy that it stands for.
// That is needed once: a later failure of another node does not make this one unready.
type redundancy struct {
	restored chan struct{}
	why      atomic.Pointer[string] // what is still missing
}

// arrivals are the nodes that have asked this leader lately. Nodes that start together ask before
// gossip shows them, and each would otherwise seem too few for more voters.
type arrivals struct {
	mu    sync.Mutex
	asked map[voters.Node]time.Time
}

// note records n, and adds to view the recent arrivals that it lacks.
func (a *arrivals) note(n voters.Node, view *voters.View) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.asked == nil {
		a.asked = map[voters.Node]time.Time{}
	}
	a.asked[n] = time.Now()
	for other, at := range a.asked {
		if time.Since(at) > arrivalMemory || slices.ContainsFunc(view.Nodes, func(o voters.Node) bool { return o.ID == other.ID }) {
			delete(a.asked, other)
			continue
		}
		view.Nodes = slices.DeleteFunc(view.Nodes, func(o voters.Node) bool { return o.Name == other.Name })
		view.Nodes = append(view.Nodes, other)
	}
}

// awaitRedundancy is the part of Ready that makes it safe to stop the next node.
func (e *Engine) awaitRedundancy(ctx context.Context) error {
	select {
	case <-e.redundancy.restored:
		return nil
	default:
	}
	select {
	case <-e.redundancy.restored:
		return e.current(ctx) // the channel is also closed when the replica or the engine ends
	case <-e.ctx.Done():
		return fmt.Errorf("ready: %w", ErrClosed)
	case <-ctx.Done():
	}
	if why := e.redundancy.why.Load(); why != nil && e.why() == nil {
		return &endedError{what: "ready", instead: *why, cause: context.Cause(ctx), ctx: ctx.Err()}
	}
	return e.unready(ctx, ctx.Err())
}

// trackRedundancy asks the leader until nothing is missing. It runs once the node has a
// cluster, so that the result does not depend on when Ready is first called.
func (e *Engine) trackRedundancy(ctx context.Context, fresh bool) {
	defer close(e.redundancy.restored)
	var short voters.Shortfall
	var certain, uncertain time.Duration
	var warned bool
	for wait := e.cfg.Pace.Tick; ; wait = min(2*wait, e.cfg.Pace.election()) {
		if err := e.current(ctx); err != nil {
			if e.Err() != nil || errors.Is(err, ErrClosed) || pause(ctx, wait) != nil {
				return
			}
			continue
		}
		if v := e.replica(); v != nil && v.votes() && len(v.conf.Load().GetVotersOutgoing()) == 0 {
			return
		}
		asked := time.Now()
		if short = e.askShortfall(ctx, fresh, short.WasStandby); short.Why == "" {
			return
		}
		e.redundancy.why.Store(new(short.Why))
		if pause(ctx, wait) != nil {
			return
		}
		if short.Certain {
			uncertain = 0
			if certain += time.Since(asked); certain >= certainWarning && !warned {
				warned = true
				e.cfg.Logger.Warn("consensus: this node is not ready because redundancy is missing; do not stop another node", "node", e.cfg.Name, "why", short.Why)
			}
			continue
		}
		certain = 0
		if uncertain += time.Since(asked); uncertain >= uncertainWait {
			e.cfg.Logger.Warn("consensus: this node is ready although redundancy is missing; check Status.Tolerates before stopping another node", "why", short.Why)
			return
		}
	}
}

// askShortfall asks the leader once what this node has yet to restore.
func (e *Engine) askShortfall(ctx context.Context, fresh, wasStandby bool) voters.Shortfall {
	id := e.founder.identity().RaftID
	flags := bit(e.cfg.Dir != "", arrivalDurable) | bit(e.cfg.NonVoter, arrivalNonVoter) | bit(fresh, arrivalFresh) | bit(wasStandby, arrivalWasStandby)
	req := e.seatRequest(id)
	for _, n := range []int{int(flags), e.cfg.Voters, e.cfg.Standbys} {
		req = binary.AppendUvarint(req, uint64(n))
	}
	b, err := e.askLeaderAboutSeat(ctx, methodShortfall, req, e.answerShortfall)
	if err == nil && len(b) > 0 {
		e.refreshSeats(ctx, id)
		return voters.Shortfall{Why: display.Text(string(b[1:])), Certain: b[0]&shortfallCertain != 0, WasStandby: b[0]&arrivalWasStandby != 0}
	}
	if l := e.client.remoteLink(); remoteCode(err) != transport.NotFound && (l == nil || !l.relayed) {
		return voters.Shortfall{Why: "the leader has not said yet whether this node is needed as a voter", WasStandby: wasStandby}
	}
	// A leader of the first release, or one behind a relay: any voter knows about a predecessor.
	for turn := range len(e.voterNames()) {
		was := e.told.Load()
		if e.askSeats(ctx, id, turn); e.told.Load() != was {
			break
		}
	}
	var view voters.View
	for _, s := range e.voterSeats() {
		view.Seats = append(view.Seats, voters.Seat{ID: s.ID, Name: s.Name, Durable: s.Durable, Voter: true, Active: true})
	}
	return view.Shortfall(voters.Arrival{Node: voters.Node{ID: id, Name: e.cfg.Name, Durable: e.cfg.Dir != "", NonVoter: e.cfg.NonVoter, Alive: true}})
}

// refreshSeats asks the leader for the voters and standbys if this node has no replica. Otherwise
// Status could show those of the bootstrap for some seconds after Ready.
func (e *Engine) refreshSeats(ctx context.Context, id uint64) {
	if e.member() != nil {
		return
	}
	b, err := e.askLeaderAboutSeat(ctx, methodSeated, e.seatRequest(id), e.answerSeated)
	if _, seats, bad := readSeated(b); err == nil && bad == nil && len(seats.all) > 0 {
		e.told.Store(seats)
	}
}

func bit(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

func (e *Engine) answerShortfall(ctx context.Context, from transport.Peer, req []byte) ([]byte, error) {
	size := min(len(req), hashBytes+8)
	v, _, _, err := e.leading(req[:size])
	if err != nil {
		return nil, err
	}
	p := parser{b: req[size:]}
	flags, wantVoters, wantStandbys := p.number(), p.number(), p.number()
	if p.bad {
		return nil, &transport.RemoteError{Code: transport.Invalid, Message: "the request is malformed"}
	}
	a := voters.Arrival{
		Node: voters.Node{
			ID: binary.BigEndian.Uint64(req[hashBytes:]), Name: from.Name, Alive: true,
			Durable: flags&arrivalDurable != 0, NonVoter: flags&arrivalNonVoter != 0,
		},
		Fresh: flags&arrivalFresh != 0, WasStandby: flags&arrivalWasStandby != 0, Voters: int(wantVoters), Standbys: int(wantStandbys),
	}
	view, _ := v.outlook()
	e.arrivals.note(a.Node, view)
	short := view.Shortfall(a)
	// Raft counts a voter as active for an election timeout after its death.
	if short.Why == "" && a.Fresh && !a.NonVoter {
		silent := e.silentVoters(ctx, v.seats.Load().all)
		for i := range view.Seats {
			view.Seats[i].Active = view.Seats[i].Active && !slices.Contains(silent, view.Seats[i].ID)
		}
		short = view.Shortfall(a)
	}
	return append([]byte{bit(short.Certain, shortfallCertain) | bit(short.WasStandby, arrivalWasStandby)}, short.Why...), nil
}

// silentVoters returns the raft ids of the other voters whose nodes do not answer a request.
func (e *Engine) silentVoters(ctx context.Context, seats []machine.Seat) []uint64 {
	ctx, cancel := context.WithTimeout(ctx, askTimeout*3/4)
	defer cancel()
	silent := make([]uint64, len(seats))
	var wg sync.WaitGroup
	for i, s := range seats {
		if s.Voter && s.Name != e.cfg.Name {
			wg.Go(func() {
				if _, err := e.whoLeads(ctx, s.Name); err != nil {
					silent[i] = s.ID
				}
			})
		}
	}
	wg.Wait()
	return silent
}
