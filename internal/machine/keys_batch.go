package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// executeTxn decodes a transaction and carries it out. With brief, its result has no Body where the revision suffices.
func (m *Machine) executeTxn(a *apply, s *session, in *codec.Coder, brief bool) command.Result {
	c := &m.scratch.txn
	return table.RunReusing(in, c, &c.Ops, func() command.Result {
		m.keys.expireNamed(a, c)
		for i := range c.Submits {
			m.tasks.FreeExpiredKeys(&a.Step, c.Submits[i].Queue, c.Submits[i].Tasks)
		}

		r := m.keys.txn(a, c, brief && c.RevisionSuffices())
		m.turns.Use(s.ID, c.Checks, a.Clock)
		if r.Code == command.OK {
			m.onceKeys.VoidLatches(c)
		}
		c.Submits = nil // their payloads alias the log entry
		return r
	})
}

// executeTxns admits and carries out each part of an OpTxnBatch as a transaction of its own.
func (m *Machine) executeTxns(a *apply, s *session, parts []command.Part) command.Result {
	answer := &m.scratch.answer
	answer.Results = answer.Results[:0]
	a.ReserveEvents(len(parts))

	batch := command.Cmd{Session: s.ID, Op: command.OpTxnBatch, Headroom: a.Headroom}
	var c command.Cmd
	execute := func() command.Result {
		a.body = codec.Reader(c.Body, m.ClusterVersion)
		return m.executeTxn(a, s, &a.body, c.Once.Key == "")
	}

	bodies, unhindered := 0, m.putsUnhindered(a, parts)
	for i := range parts {
		var r command.Result
		switch p := &parts[i]; {
		case bodies > command.MaxTxnBatchAnswer:
			r = command.OmittedResult()
		case p.Denied:
			r = command.Result{Code: command.Invalid, Body: p.Body}
		case unhindered && p.Once.Key == "" && m.keys.putPlain(a, p.Body):
			r.Rev = m.LastRev
			m.turns.Use(s.ID, nil, a.Clock)
		default:
			c = p.Cmd(&batch)
			r = m.named(a, s, &c, execute)
		}
		answer.Results, bodies = append(answer.Results, r), bodies+len(r.Body)
	}

	defer clear(answer.Results)
	return command.Result{Body: a.Encode(answer, 2+12*len(parts)+bodies)}
}

// putsUnhindered reports whether no plain put among the parts can meet a limit or an expired key, whatever
// the other parts do. Checking that once for all of them changes no result.
func (m *Machine) putsUnhindered(a *apply, parts []command.Part) bool {
	n := 0
	for i := range parts {
		n += len(parts[i].Body)
	}

	// An operation takes at least four bytes, and an append counts its directory twice.
	ops := int64(n / 4)
	most := size{keys: ops, bytes: 2*int64(n) + ops*(2*keyRoom+command.KeyDigits)}
	return m.farFromMemoryLimit(n) && m.lapseAt(a.Clock) == nil && lets(m.keys.limit, m.keys.used(m.locks.Reserved), most) == nil
}

// putPlain applies an encoded transaction and reports true if that is a plain put. Nothing may hinder it.
func (t *keys) putPlain(a *apply, body []byte) bool {
	key, value, ok := command.ReadPlainPut(body)
	if !ok {
		return false
	}

	op := command.KeyOp{Kind: command.KeyPut, Key: string(key), Value: value}
	made := changes{next: a.m.LastRev + 1, all: t.made[:0]}
	t.put(a, op.Key, &op, t.find(op.Key), &made)
	made.tell(a)
	clear(made.all)
	t.made = made.all
	return true
}
