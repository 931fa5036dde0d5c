package consensus

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/voters"
	"github.com/clatter-go/clatter/transport"
)

// methodOrder has the leader make the next step of an operator's order: genesis hash, the
// order, the name of a node. It is asked again until the order is over, like methodLeave,
// so that a change of leader in the middle of it, which some orders cause, costs nothing.
const methodOrder = "seats/order"

// First byte of the answer to methodOrder; a reason follows.
const (
	orderSoon    byte = iota // a step was taken, or something else has to end first
	orderDone                // the node is as it was wished to be
	orderRefused             // the rules leave no way there
)

// SeatError says why a change of who votes or leads was refused. What the order had
// changed until then stands, and is safe.
type SeatError struct {
	Order  string // promote, demote, remove, transfer or decommission
	Node   string
	Reason string
}

// Error says what was refused, and why.
func (e *SeatError) Error() string {
	return fmt.Sprintf("%s %s: refused: %s", e.Order, display.Text(e.Node), display.Text(e.Reason))
}

// wish is an order on its way to the autopilot.
type wish struct {
	order voters.Order
	name  string
	said  chan voters.Step // one deep
}

// obey takes the next step of an order. Only the autopilot knows how everybody has been
// doing, and two who plan changes at once would get in each other's way.
func (a *autopilot) obey(w wish) {
	view, last := a.voter.outlook()
	step := a.pilot.Obey(view, w.order, w.name)
	a.do(step, last)
	w.said <- step
}

// answerOrder is asked at the leader.
func (e *Engine) answerOrder(ctx context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	w, err := readOrder(e.hash(), req)
	if err != nil {
		return nil, err
	}
	v := e.replica()
	if v == nil {
		return nil, &transport.RemoteError{Code: transport.Unavailable, Message: e.cfg.Name + " has no replica"}
	}
	o := v.office()
	if o == nil {
		return nil, &transport.RemoteError{Code: transport.Unavailable, Message: e.cfg.Name + " does not lead"}
	}
	select {
	// The autopilot answers all that it takes, and at once.
	case v.wishes <- w:
		return appendVerdict(<-w.said), nil
	case <-o.over:
		return nil, &transport.RemoteError{Code: transport.Unavailable, Message: e.cfg.Name + " does not lead any more"}
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// appendVerdict tells the end of an order from a step on the way. A Wait that is not Soon is the
// end: with a reason it was refused, without one the node is as was wished.
func appendVerdict(s voters.Step) []byte {
	verdict := orderSoon
	if s.Kind == voters.Wait && !s.Soon {
		if verdict = orderRefused; s.Why == "" {
			verdict = orderDone
		}
	}
	return append([]byte{verdict}, s.Why...)
}

// appendOrder writes genesis hash | order | name: an order is never obeyed by another cluster.
func appendOrder(h [hashBytes]byte, o voters.Order, name string) []byte {
	return append(append(h[:], byte(o)), name...)
}

// readOrder reads what appendOrder wrote, and refuses it from another cluster.
func readOrder(h [hashBytes]byte, req []byte) (wish, error) {
	if len(req) <= len(h) || [hashBytes]byte(req[:len(h)]) != h || h == [hashBytes]byte{} {
		return wish{}, &transport.RemoteError{Code: transport.Invalid, Message: "it is about another cluster, or not formed here"}
	}
	w := wish{order: voters.Order(req[len(h)]), name: string(req[len(h)+1:]), said: make(chan voters.Step, 1)}
	if w.order < voters.Vote || w.order > voters.TakeOffice {
		return wish{}, &transport.RemoteError{Code: transport.Invalid, Message: "this version does not know that order"}
	}
	return w, nil
}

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
// a *[SeatError]; when ctx or the engine ends first [ErrNoQuorum] or [ErrClosed] if no leader
// has heard of the order, else [ErrUnknown].
func (e *Engine) command(ctx context.Context, what string, o voters.Order, name string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(e.ctx, func() { cancel(ErrClosed) })()
	sent, why := false, ""
	began, _, _ := e.client.compass.read()
	// A leadership is handed on in no time, a seat takes some looks at the group.
	rest := e.cfg.Pace.Tick / 4
	for ctx.Err() == nil {
		changed := e.changed()
		// The answer may have gone with the office of who gave it. That the node leads
		// in a later term is as good.
		if term, leader, _ := e.client.compass.read(); sent && term > began && o == voters.TakeOffice && leader == name {
			return nil // as was ordered
		}
		b, err := e.askOrder(ctx, o, name)
		refusal, _ := errors.AsType[*transport.RemoteError](err)
		switch {
		case refusal != nil && refusal.Code == transport.Invalid:
			return fmt.Errorf("%s %s: %w", what, name, err)
		// Nobody has heard of it yet: the next leader is asked.
		case refusal != nil || transport.Unsent(err):
		// Perhaps heard: from here on the outcome is unknown until somebody says it.
		case err != nil || len(b) == 0:
			sent = true
		case b[0] == orderDone:
			return nil
		case b[0] == orderRefused:
			return &SeatError{Order: what, Node: name, Reason: string(b[1:])}
		default:
			sent, why = true, string(b[1:])
		}
		await(ctx, rest, changed, nil)
		rest = min(2*rest, lookFast*e.cfg.Pace.Tick)
	}
	switch {
	case !sent && errors.Is(context.Cause(ctx), ErrClosed):
		return fmt.Errorf("%s %s: %w", what, name, ErrClosed)
	case !sent:
		return noQuorum(ctx, what+" "+name, e.why())
	}
	cause := fmt.Errorf("%s %s (%s): %w", what, name, why, endOf(ctx))
	return NewUnknownError(cause, func(ctx context.Context) (any, error) { return nil, e.command(ctx, what, o, name) })
}

// askOrder asks the leader once.
func (e *Engine) askOrder(ctx context.Context, o voters.Order, name string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	req := appendOrder(e.hash(), o, name)
	_, leader, _ := e.client.compass.read()
	if v := e.replica(); v != nil && v.office() != nil {
		return e.answerOrder(ctx, transport.Peer{}, req)
	}
	if leader == "" || leader == e.cfg.Name {
		return nil, &transport.RemoteError{Code: transport.Unavailable, Message: "no leader is known"}
	}
	return e.cfg.Transport.Call(ctx, leader, methodOrder, req)
}
