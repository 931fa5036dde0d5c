package engine

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/core/voters"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	// uncertainWait is how long Ready waits for redundancy that may never come. It outlasts failure
	// detection, after which a voter that is down is certain.
	uncertainWait = 30 * time.Second

	// certainWarning is how long a certain shortfall lasts before it is logged.
	certainWarning = 10 * time.Second
)

// redundancy tracks whether this start of the node has restored the redundancy that it stands for.
// That is needed once: a later failure of another node does not make this one unready.
type redundancy struct {
	restored chan struct{}
	why      atomic.Pointer[string] // what is still missing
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
		return fmt.Errorf("ready: %w", consensus.ErrClosed)
	case <-ctx.Done():
	}
	if why := e.redundancy.why.Load(); why != nil && e.why() == nil {
		return outcome.StillWaiting(ctx, "ready", *why)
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
	retry := wait.Backoff{First: e.cfg.Pace.Tick, Max: e.cfg.Pace.ElectionTimeout()}

	for {
		if err := e.current(ctx); err != nil {
			if e.Err() != nil || errors.Is(err, consensus.ErrClosed) || !retry.Sleep(ctx) {
				return
			}
			continue
		}
		if v := e.replica(); v != nil && v.Votes() && !v.Joint() {
			return
		}

		asked := time.Now()
		if short = e.askShortfall(ctx, fresh, short.WasStandby); short.Why == "" {
			return
		}
		e.redundancy.why.Store(new(short.Why))

		if !retry.Sleep(ctx) {
			return
		}

		if short.Certain {
			uncertain = 0
			certain += time.Since(asked)
			if certain >= certainWarning && !warned {
				warned = true
				e.cfg.Logger.Warn(
					"consensus: this node is not ready because redundancy is missing; do not stop another node",
					"node", e.cfg.Name, "why", short.Why)
			}
			continue
		}

		certain = 0
		uncertain += time.Since(asked)
		if uncertain >= uncertainWait {
			e.cfg.Logger.Warn("consensus: this node is ready although redundancy is missing; "+
				"check Status.Tolerates before stopping another node",
				"why", short.Why)
			return
		}
	}
}

// askShortfall asks the leader once what this node has yet to restore.
func (e *Engine) askShortfall(ctx context.Context, fresh, wasStandby bool) voters.Shortfall {
	id := e.founder.Identity().RaftID
	req := voter.ShortfallRequest(e.hash(), voters.Arrival{
		ID: id, Durable: e.cfg.Dir != "", NonVoter: e.cfg.NonVoter,
		Expects: e.cfg.Expect > 0, Fresh: fresh, WasStandby: wasStandby, Voters: e.cfg.Voters, Standbys: e.cfg.Standbys,
	})
	b, err := e.askLeaderAboutSeat(ctx, voter.MethodShortfall, req, e.server.AnswerShortfall)
	if err == nil && len(b) > 0 {
		e.refreshSeats(ctx, id)
		return voter.ReadShortfall(b)
	}
	if l := e.driver.RemoteLink(); l == nil || !l.Relayed {
		return voters.Shortfall{Why: "the leader has not said yet whether this node is needed as a voter", WasStandby: wasStandby}
	}
	// A leader behind a relay: any voter knows about a predecessor.
	for turn := range len(e.voterNames()) {
		was := e.told.Load()
		e.askSeats(ctx, id, turn)
		if e.told.Load() != was {
			break
		}
	}
	var view voters.View
	for _, s := range e.voterSeats() {
		view.Seats = append(view.Seats, voters.Seat{ID: s.ID, Name: s.Name, Durable: s.Durable, Voter: true, Active: true})
	}
	return view.Shortfall(voters.Arrival{ID: id, Name: e.cfg.Name, Durable: e.cfg.Dir != "", NonVoter: e.cfg.NonVoter, Alive: true})
}

// refreshSeats asks the leader for the voters and standbys if this node has no replica. Otherwise
// Status could show those of the bootstrap for some seconds after Ready.
func (e *Engine) refreshSeats(ctx context.Context, id uint64) {
	if e.member() != nil {
		return
	}
	b, err := e.askLeaderAboutSeat(ctx, voter.MethodMembers, e.seatRequest(id), e.server.AnswerMembers)
	if _, seats, bad := voter.ReadMembers(b); err == nil && bad == nil && len(seats.All) > 0 {
		e.told.Store(seats)
	}
}
