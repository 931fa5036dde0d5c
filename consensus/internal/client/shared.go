package client

import (
	"errors"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
	"github.com/clatter-go/clatter/internal/outcome"
)

// A shared command has one sequence, and a fixed place for each part. Each copy of it has only the parts whose callers
// are waiting when the link writes it, and omits the others. So a write is sent exactly when it would have been sent
// alone: not after its caller has left, and again only by its own Retry. The cluster applies one copy, and its answer
// says which parts that had. A part that it lacked was not applied, and is sent anew if its caller still waits.

// errNotApplied ends a call whose shared command has not applied it and never will. No caller sees it.
var errNotApplied = errors.New("the shared command has left the write out")

// shared is a command that carries the writes of several calls.
type shared struct {
	signer flow.SharedSigner
	head   command.Cmd // its session, headroom, sequence and acknowledgements
	parts  []*call     // none is a retry

	// What follows is guarded by Client.mu.
	results  []command.Result // one for each part; nil until the cluster has decided them
	deserted bool             // the signer knows that no caller waits
}

// attempt is one copy of a shared command.
type attempt struct {
	shared *shared
	calls  []placed
}

// placed is a call with its place in a shared command. The call's own field changes if it moves to another one.
type placed struct {
	*call
	at int
}

// share makes calls of one session the parts of a new command. Client.mu is held.
func share(calls []*call) {
	lead := calls[0].origin()
	s := &shared{signer: lead.signer.Share(), parts: make([]*call, len(calls))}
	s.head = command.Cmd{Session: lead.unsigned.Session, Headroom: lead.unsigned.Headroom}
	s.head.Seq, s.head.Floor, s.head.Done = s.signer.Sign()

	for i, k := range calls {
		s.parts[i] = k.origin()
		s.parts[i].shared, s.parts[i].place = s, i
	}
}

// committedTo returns the shared command that has applied the write of k or may still do so, or nil. Client.mu is held.
func (k *call) committedTo() *shared {
	o := k.origin()
	if s := o.shared; s != nil && (s.results == nil || !s.results[o.place].Omitted()) {
		return s
	}
	return nil
}

// newAttempt returns the call that carries parts of one shared command to a link. c.mu is held.
func (c *Client) newAttempt(calls []*call) *call {
	a := &attempt{shared: calls[0].origin().shared, calls: make([]placed, len(calls))}
	c.last++
	carrier := &call{id: c.last, op: command.OpTxnBatch, attempt: a}
	for i, k := range calls {
		a.calls[i] = placed{k, k.origin().place}
		carrier.size += k.size
	}
	c.attempts[carrier.id] = a
	return carrier
}

// leave is [call.leave] for the carrier of a. It encodes the parts that were not withdrawn, if there are any.
func (a *attempt) leave(carrier *call) (some bool) {
	s := a.shared
	parts := slices.Repeat([]command.Part{command.OmittedPart()}, len(s.parts))
	for _, k := range a.calls {
		if k.leave() {
			own := &k.origin().unsigned
			parts[k.at], some = command.Part{Body: own.Body, Once: own.Once}, true
		}
	}
	if !some {
		carrier.stage.Store(withdrawn)
		return false
	}

	cmd := command.NewTxnBatch(parts)
	cmd.Session, cmd.Headroom = s.head.Session, s.head.Headroom
	cmd.Seq, cmd.Floor, cmd.Done = s.head.Seq, s.head.Floor, s.head.Done
	carrier.cmd = cmd.EncodeInPlace()
	return true
}

// takeBack keeps a call for another try, because the replica of this node had no room for it. c.mu is held.
func (c *Client) takeBack(k *call) {
	k.link = nil
	k.stage.Store(handed)
	if k.attempt == nil {
		return
	}

	delete(c.attempts, k.id)
	for _, part := range k.attempt.calls {
		c.takeBack(part.call)
	}
}

// settleAttempt is [Client.settleCall] for each call of an attempt. c.mu is held.
func (c *Client) settleAttempt(l link, a *attempt, r *protocol.Reply, now time.Duration) (again bool) {
	delete(c.attempts, r.ID)
	s := a.shared
	decided := s.results == nil && r.Verdict == protocol.Answered && s.decide(&r.Result)

	for _, k := range a.calls {
		switch {
		case s.results != nil:
			c.settlePart(l, k.call, &s.results[k.at], now)
		case k.over && k.stage.Load() == withdrawn:
			c.dropAbandoned(k.call, now)
		case r.Verdict == protocol.Answered && !k.unsure && !k.over: // its only copy was refused, perhaps for another part
			c.settlePart(l, k.call, new(command.OmittedResult()), now)
		default:
			again = c.settleCall(l, &protocol.Reply{ID: k.id, Verdict: r.Verdict, Result: r.Result}, now) || again
		}
	}

	if decided {
		c.settleOthers(l, s, now)
	}
	return again
}

// decide takes the results of the parts from an answer, unless other copies of the command may get another one.
func (s *shared) decide(res *command.Result) bool {
	var answer command.BatchAnswer
	switch {
	case res.Code == command.WindowFull:
		answer.Results = slices.Repeat([]command.Result{*res}, len(s.parts))
	case res.Code != command.OK:
		return false
	default:
		var err error
		if answer, err = new(command.Batch).Answer(res); err != nil || len(answer.Results) != len(s.parts) {
			*res = command.Result{Code: command.Stale} // it was applied, but how is unknown
			for _, k := range s.parts {
				k.unsure = true
			}
			return false
		}
	}

	for i, r := range answer.Results {
		if r.Code != command.Invalid {
			continue
		}
		if denied := outcome.ParseDenied(string(r.Body)); denied != nil { // see command.Part.Denied
			answer.Results[i] = outcome.DeniedResult(denied)
		}
	}
	s.results = answer.Results
	s.signer.Answered(*res)
	return true
}

// settleOthers gives their results to the parts that were not in the attempt which has brought them, because the
// cluster now forgets the answer. c.mu is held.
func (c *Client) settleOthers(l link, s *shared, now time.Duration) {
	for i, k := range s.parts {
		res := &s.results[i]
		switch {
		case !k.over:
			c.settlePart(l, k, res, now)
		case k.err != nil && !res.Omitted():
			k.late = res
		}
	}
}

// settlePart gives a call the result of its part. c.mu is held.
func (c *Client) settlePart(l link, k *call, res *command.Result, now time.Duration) {
	// Alone, a delete or a reserved write has more room for its answer. The session waits for room, but a retry does not.
	goesAlone := res.Code == command.WindowFull && k.first == nil && !k.over

	switch {
	case !res.Omitted() && !goesAlone:
		c.settleCall(l, &protocol.Reply{ID: k.id, Verdict: protocol.Answered, Result: *res}, now)
	case k.over:
		c.dropAbandoned(k, now)
	default:
		c.dropRoom(k, now)
		k.err = errNotApplied
		c.finish(k)
	}
}

// callEnded tells the signer when the last caller has left without a result. Client.mu is held.
func (s *shared) callEnded() {
	if s.results != nil || s.deserted || slices.ContainsFunc(s.parts, func(k *call) bool { return !k.over }) {
		return
	}
	s.deserted = true
	s.signer.Unanswered(slices.ContainsFunc(s.parts, func(k *call) bool { return errors.Is(k.err, consensus.ErrUnknown) }))
}
