//go:build upgrade && !release1 && !release2 && !release3 && !release4 && !release5 && !release6 && !release7 && !release8

package main

import (
	"math/rand/v2"

	"github.com/clatter-go/clatter/internal/command"
	wq "github.com/clatter-go/clatter/workqueue"
)

// The exported API sends these commands only when calls happen to overlap, or from an HTTP handler.
func init() {
	features = append(features,
		feature{name: "joined writes", since: 9, fill: sendJoinedWrites, read: readJoinedWrites, use: useJoinedWrites},
		feature{name: "raised requests", since: 9, fill: fillRaises, read: readRaises},
		feature{name: "pinned limit", since: 9, fill: fillPinnedLimit, use: usePinnedLimit},
	)
}

// rawSession sends commands as they are given.
type rawSession struct {
	d   *dataset
	id  command.SessionID
	seq uint64
}

func openRawSession(d *dataset) *rawSession {
	open := command.Encode(&command.OpenSession{TTL: uint64(late), Node: "raw", Boot: 1, Nonce: rand.Uint64()})
	return &rawSession{d: d, id: command.SessionID(must(d.send(command.Cmd{Op: command.OpOpenSession, Body: open})).N)}
}

// send returns the answer to a command that must succeed.
func (s *rawSession) send(op command.Op, body command.Message) []byte {
	s.seq++
	r := must(s.d.send(command.Cmd{Session: s.id, Seq: s.seq, Op: op, Body: command.Encode(body)}))
	expect(r.Code == command.OK, "command %d: answer %d: %q", op, r.Code, r.Body)
	return r.Body
}

// renew keeps the session eligible for tasks. Whatever its TTL, it gets none 3 s after its last renewal.
func (s *rawSession) renew() {
	renewal := command.Encode(&command.KeepAlive{Sessions: []command.SessionID{s.id}})
	must(s.d.send(command.Cmd{Op: command.OpKeepAlive, Body: renewal}))
}

// sendJoinedWrites appends under a once key, in one command with a write whose condition fails.
func sendJoinedWrites(d *dataset) {
	part := func(kind command.KeyOpKind, checks ...command.Check) []byte {
		return command.Encode(&command.Txn{Checks: checks, Ops: []command.KeyOp{{Kind: kind, Key: d.name("joined/"), Value: []byte("x")}}})
	}
	batch := command.Batch{Parts: []command.Part{
		{Body: part(command.KeyPut, command.Check{Key: d.name("joined/"), Rev: 1})},
		{Body: part(command.KeyAppend), Once: command.OnceKey{Key: d.name("joined"), Digest: make([]byte, 16)}},
	}}

	var answer command.BatchAnswer
	check(command.Decode(openRawSession(d).send(command.OpTxnBatch, &batch), &answer))
	expectEqual("answers", []command.Code{answer.Results[0].Code, answer.Results[1].Code}, []command.Code{command.Conflict, command.OK})
}

func readJoinedWrites(d *dataset) {
	expectEqual("keys of joined writes", len(collect(d.KV(d.name("joined/")).Scan(d.ctx, ""))), 1)
}

func useJoinedWrites(d *dataset) {
	sendJoinedWrites(d)
	readJoinedWrites(d)
}

// fillRaises has a session claim one task with a raise, and the next with the end of that one.
func fillRaises(d *dataset) {
	q, name := queue(d, "raised", wq.Config{}), d.name("raised")
	must(q.SubmitAll(d.ctx, copies(3, "raised")))

	session := openRawSession(d)
	session.send(command.OpWant, &command.Want{Queue: name, N: 1, Raise: true})
	for _, more := range []uint64{1, 0} {
		var claims command.Assignment
		eventually("a claim", func() bool {
			session.renew()
			check(command.Decode(must(d.query(command.Query{Kind: command.QueryClaims, Session: session.id, Name: name})).Body, &claims))
			return len(claims.Tasks) > 0
		})
		expectEqual("claims", len(claims.Tasks), 1)

		task := claims.Tasks[0]
		end := command.End{ID: task.ID, Claim: task.Claim, How: command.EndDone}
		session.send(command.OpFinish, &command.Finish{Queue: name, Ends: []command.End{end}, Raise: command.Raise{N: more, Seen: task.Claim}})
	}
}

func readRaises(d *dataset) {
	s := must(queue(d, "raised", wq.Config{}).Stats(d.ctx))
	expectEqual("ready, running and done tasks", []int{s.Ready, s.Running, s.Done}, []int{1, 0, 2})
}

func fillPinnedLimit(d *dataset) {
	check(d.Limiter(d.name("pinned"), yearly(10)).Set(d.ctx, yearly(20)))
}

// usePinnedLimit shows that a program with a new limit does not undo the Set.
func usePinnedLimit(d *dataset) {
	take := command.Take{Name: d.name("pinned"), Key: "k", N: 1, Limit: command.Limit{Tokens: 30, Span: uint64(late), Burst: 30}, Policy: command.LimitFollow}

	var taken command.Taken
	check(command.Decode(openRawSession(d).send(command.OpTake, &take), &taken))
	expectEqual("burst that applied", taken.Stored.Burst, 20)
}
