package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/core/voters"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/transport"
)

// Promote gives a standby a vote: it takes the place of another voter, which stands by
// from then on, unless there are too few voters anyway.
func (e *Engine) Promote(ctx context.Context, name string) error {
	return e.command(ctx, "promote", voters.Vote, name)
}

// Demote gives the vote of a node to a standby.
func (e *Engine) Demote(ctx context.Context, name string) error {
	return e.command(ctx, "demote", voters.StandBy, name)
}

// Remove removes a stopped voter or standby. Without a standby to take its vote, the voter set shrinks.
func (e *Engine) Remove(ctx context.Context, name string) error {
	return e.command(ctx, "remove", voters.LoseSeat, name)
}

// Transfer makes a voter the leader.
func (e *Engine) Transfer(ctx context.Context, name string) error {
	return e.command(ctx, "transfer", voters.TakeOffice, name)
}

// command has an order carried out by whoever leads, and returns when it is over. Errors:
// a *[consensus.SeatError]; when ctx or the engine ends first [consensus.ErrNoQuorum] or [consensus.ErrClosed] if no leader
// has heard of the order, else [consensus.ErrUnknown].
func (e *Engine) command(ctx context.Context, what string, o voters.Order, name string) error {
	if denied := e.deniedAdmin(); denied != nil {
		return fmt.Errorf("%s %s: %w", what, name, denied)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(e.ctx, func() { cancel(consensus.ErrClosed) })()
	sent, why := false, ""
	began, _, _ := e.hint.Read()
	// A leadership is handed on in no time, a seat takes some looks at the group.
	rest := e.cfg.Pace.Tick / 4
	for ctx.Err() == nil {
		changed := e.changed()
		// The answer may have gone with the office of who gave it. That the node leads
		// in a later term is as good.
		if term, leader, _ := e.hint.Read(); sent && term > began && o == voters.TakeOffice && leader == name {
			return nil // as was ordered
		}
		b, err := e.askOrder(ctx, o, name)
		refusal, _ := errors.AsType[*transport.RemoteError](err)
		switch denied := access.Remote(err); {
		case denied != nil:
			return fmt.Errorf("%s %s: %w", what, name, denied)
		case refusal != nil && refusal.Code == transport.Invalid:
			return fmt.Errorf("%s %s: %w", what, name, err)
		// Nobody has heard of it yet: the next leader is asked.
		case refusal != nil || transport.Unsent(err):
		// Perhaps heard: from here on the outcome is unknown until somebody says it.
		case err != nil || len(b) == 0:
			sent = true
		case b[0] == voter.ChangeDone:
			return nil
		case b[0] == voter.ChangeRefused:
			return &consensus.SeatError{Order: what, Node: name, Reason: string(b[1:])}
		default:
			sent, why = true, string(b[1:])
		}
		wait.Await(ctx, rest, changed, nil)
		rest = min(2*rest, voter.ReviewTicks*e.cfg.Pace.Tick)
	}
	switch {
	case !sent && errors.Is(context.Cause(ctx), consensus.ErrClosed):
		return fmt.Errorf("%s %s: %w", what, name, consensus.ErrClosed)
	case !sent:
		return outcome.NoQuorum(ctx, what+" "+name, e.why())
	}
	cause := fmt.Errorf("%s %s (%s): %w", what, name, why, outcome.ContextError(ctx))
	return outcome.NewUnknownError(cause, func(ctx context.Context) (any, error) { return nil, e.command(ctx, what, o, name) })
}

// askOrder asks the leader once.
func (e *Engine) askOrder(ctx context.Context, o voters.Order, name string) ([]byte, error) {
	ctx, cancel := e.requestContext(ctx)
	defer cancel()
	req := voter.AppendChangeRequest(e.hash(), o, name)
	_, leader, _ := e.hint.Read()
	if v := e.replica(); v != nil && v.Leader() != nil {
		return e.server.AnswerChange(ctx, transport.Peer{}, req)
	}
	if leader == "" || leader == e.cfg.Name {
		return nil, &transport.RemoteError{Code: transport.Unavailable, Message: "no leader is known"}
	}
	return e.cfg.Transport.Call(ctx, leader, voter.MethodChange, req)
}
