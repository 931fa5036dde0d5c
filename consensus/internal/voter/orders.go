package voter

import (
	"context"

	"github.com/clatter-go/clatter/consensus/internal/core/voters"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/transport"
)

// MethodChange has the leader take the next step of an operator's membership change. The caller
// repeats it until the change is over, so that a new leader can finish it.
const MethodChange = "seats/order"

// First byte of the answer to MethodChange; a reason follows.
const (
	ChangeUnderWay byte = iota // a step was taken, or something else has to end first
	ChangeDone                 // the node is as it was wished to be
	ChangeRefused              // the rules leave no way there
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

// AnswerChange answers MethodChange.
func (srv *Server) AnswerChange(ctx context.Context, _ transport.Peer, req []byte) ([]byte, error) {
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
	verdict := ChangeUnderWay
	if s.Kind == voters.Wait && !s.Soon {
		if verdict = ChangeRefused; s.Why == "" {
			verdict = ChangeDone
		}
	}
	return append([]byte{verdict}, s.Why...)
}

// AppendChangeRequest encodes a request of MethodChange: genesis hash, order, node name.
func AppendChangeRequest(h [protocol.HashSize]byte, o voters.Order, name string) []byte {
	return append(append(h[:], byte(o)), name...)
}

// readOrder reads what AppendChangeRequest wrote, and refuses it from another cluster.
func readOrder(h [protocol.HashSize]byte, req []byte) (wish, error) {
	if len(req) <= len(h) || [protocol.HashSize]byte(req[:len(h)]) != h || h == [protocol.HashSize]byte{} {
		return wish{}, &transport.RemoteError{Code: transport.Invalid, Message: "it is about another cluster, or not formed here"}
	}
	w := wish{order: voters.Order(req[len(h)]), name: string(req[len(h)+1:]), said: make(chan voters.Step, 1)}
	if w.order < voters.Vote || w.order > voters.TakeOffice {
		return wish{}, &transport.RemoteError{Code: transport.Invalid, Message: "this version does not know that order"}
	}
	return w, nil
}
