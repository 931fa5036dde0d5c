package consensus

import (
	"bytes"
	"context"
	"errors"

	"github.com/clatter-go/clatter/transport"
)

func (e *Engine) handleSeats(t *transport.Transport) {
	t.Answer(methodInvite, e.answerInvite)
	t.Answer(methodSeated, e.answerSeated)
	t.Answer(methodLeave, e.answerLeave)
	t.Answer(methodDepart, e.answerDepart)
	t.Answer(methodOrder, e.answerOrder)
}

// answerLeader tells which leader this node has heard of. The terms of another cluster say nothing
// to who asks, and would hide its leader.
func (e *Engine) answerLeader(_ context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	if h := e.hash(); !bytes.Equal(req, h[:]) || h == [hashBytes]byte{} {
		return nil, &transport.RemoteError{Code: transport.Invalid, Message: "it is about another cluster, or not formed here"}
	}
	term, leader, _ := e.client.compass.read()
	return appendMoved(nil, term, leader), nil
}

// leading returns the replica and its term if this node is the leader and req is of its cluster,
// and the version in req.
func (e *Engine) leading(req []byte) (*voter, *office, int, error) {
	to, err := e.seatRequested(req)
	if err != nil {
		return nil, nil, 0, err
	}
	if v := e.replica(); v != nil {
		if o := v.office(); o != nil {
			return v, o, int(to), nil
		}
	}
	return nil, nil, 0, &transport.RemoteError{Code: transport.Unavailable, Message: e.cfg.Name + " is not the leader"}
}

func remoteCode(err error) transport.Code {
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok {
		return remote.Code
	}
	return 0
}
