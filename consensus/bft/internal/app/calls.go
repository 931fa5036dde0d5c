package app

import (
	"fmt"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
)

// What one member can get from one block. Its further calls are answered Again. Together with
// maxAnswer and maxEventBytes, this keeps a letter below wire.MaxLetter.
const (
	blockWork  = 1 << 14 // a plain call counts 1
	blockBytes = 3 << 20 // of answers

	heavyWork  = 32 // a call that scans or signs
	amendWork  = blockWork / 2
	bytesAWork = 1 << 10

	elementsAWork = 16 // of the lists in a command, which cost far more to decode than to send

	maxAnswer     = 3 << 20
	maxEventBytes = 1 << 20 // in one letter
	eventOverhead = 64
)

// spending is what a member has used of the current block.
type spending struct{ calls, work, bytes int }

// caller is the context of a call.
type caller struct {
	*account
	*spending
	batch *wire.Batch
	mail  *Mail
}

func (a *App) batch(acct *account, b *wire.Batch) {
	s := acct.stream(b.Stream, a.height)
	if s == nil {
		return
	}

	s.batches.record(b.Number)
	s.used = a.height
	if a.block.spent[acct] == nil {
		a.block.spent[acct] = &spending{}
	}
	c := &caller{account: acct, spending: a.block.spent[acct], batch: b, mail: a.mailTo(acct, s)}

	for i := range b.Calls {
		// The second condition: an amendment in this batch has removed its signer.
		c.calls++
		if c.calls > wire.MaxAnswers || acct.streams[b.Client] != s {
			return
		}

		answer := wire.Answer{Verdict: wire.Again}
		if c.work < blockWork && c.bytes < blockBytes {
			answer = a.call(c, &b.Calls[i])
		}
		answer.ID = b.Calls[i].ID
		if len(answer.Result.Body) > maxAnswer {
			answer.Result.Body = nil // only the description of a deadlock can be this long
		}

		c.work++
		c.bytes += len(answer.Result.Body)
		c.mail.Letter.Answers = append(c.mail.Letter.Answers, answer)
	}
}

func (a *App) call(c *caller, call *wire.Call) wire.Answer {
	switch {
	case call.Kind == wire.CallAmend:
		c.work += amendWork
		return a.amend(call.Body)
	case len(call.Body) > wire.MaxCommand:
		return invalid(fmt.Sprintf("a request has at most %d bytes", wire.MaxCommand))
	case call.Kind == wire.CallCommand:
		return a.command(c, call.Body)
	case call.Kind == wire.CallQuery:
		return a.query(c, call.Body)
	case call.Kind == wire.CallCertify:
		return a.certify(c, call.Body)
	}
	return invalid("unknown kind of call")
}

func invalid(reason string) wire.Answer {
	return wire.Answer{Result: command.Result{Code: command.Invalid, Body: []byte(reason)}}
}

func (a *App) query(c *caller, body []byte) wire.Answer {
	var q command.Query
	if command.DecodeAt(body, &q, MachineVersion) != nil {
		return invalid("malformed query")
	}

	switch q.Kind {
	case command.QueryKey, command.QueryCounter, command.QueryVersion, command.QuerySession:
	case command.QueryWait:
		q.Limit = 1 // counting its place would walk the whole queue
	case command.QueryLock, command.QueryScan, command.QueryChildren, command.QueryHistory:
		c.work += heavyWork
	default:
		return notOffered()
	}

	req, err := permit.Query(&q)
	if err != nil {
		return invalid("malformed query")
	}
	if why := a.forbidden(c.account, &req); why != "" {
		return refusal(wire.Denied, why)
	}

	if q.Kind == command.QueryHistory && q.Rev == 0 {
		return wire.Answer{Result: command.Result{Rev: a.machine.Rev()}} // a watch that begins now
	}

	res := a.read(&q)
	if res.Code == command.Busy {
		return wire.Answer{Verdict: wire.Again} // every block continues the cleanup that it waits for
	}
	if q.Kind == command.QueryKey && res.Code == command.OK && a.rules >= ThirdRules {
		res.N |= a.machine.ExpiryMark(q.Name)
	}
	return wire.Answer{Result: res}
}

func (a *App) certify(c *caller, body []byte) wire.Answer {
	var g command.Guard
	if command.Decode(body, &g) != nil || (g.Space != command.SpaceLock && g.Space != command.SpaceElection) {
		return invalid("malformed hold")
	}
	if why := a.foreign(c.account, g.Hold.Session); why != "" {
		return refusal(wire.Denied, why)
	}
	if res := a.readWait(g.Hold.Session, g.Hold.Seq, g.Space, g.Name); res.Code != command.OK || res.Token != g.Token {
		return wire.Answer{Result: command.Result{Code: command.StaleToken}}
	}
	c.work += heavyWork
	c.mail.Grants = append(c.mail.Grants, wire.Grant{
		Name:     g.Name,
		Election: g.Space == command.SpaceElection,
		Token:    uint64(g.Token),
		Holder:   wire.KeyOf(c.Key),
	})
	return wire.Answer{}
}

// Watchable reports whether the member may read what w waits for, and whether there is something to
// read already.
func (a *App) Watchable(member wire.Key, w *wire.Wait) (allowed, ready bool) {
	req, err := permit.Watch(w.Topic, w.Name)
	if acct := a.members[member]; err != nil || acct == nil || a.forbidden(acct, &req) != "" {
		return false, false
	}
	if w.After >= a.machine.Rev() {
		return true, false
	}
	var list command.EventList
	res := a.machine.Query(&command.Query{Kind: command.QueryHistory, Topic: w.Topic, Name: w.Name, Rev: w.After, Limit: 1})
	return true, res.Code != command.OK || command.Decode(res.Body, &list) != nil || len(list.Events) > 0
}
