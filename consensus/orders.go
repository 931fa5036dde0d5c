package consensus

import (
	"context"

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
func (srv *server) answerOrder(ctx context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	w, err := readOrder(srv.host.Hash(), req)
	if err != nil {
		return nil, err
	}
	v := srv.host.Replica()
	if v == nil {
		return nil, &transport.RemoteError{Code: transport.Unavailable, Message: srv.cfg.Name + " has no replica"}
	}
	o := v.office()
	if o == nil {
		return nil, &transport.RemoteError{Code: transport.Unavailable, Message: srv.cfg.Name + " does not lead"}
	}
	select {
	// The autopilot answers all that it takes, and at once.
	case v.wishes <- w:
		return appendVerdict(<-w.said), nil
	case <-o.over:
		return nil, &transport.RemoteError{Code: transport.Unavailable, Message: srv.cfg.Name + " does not lead any more"}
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
