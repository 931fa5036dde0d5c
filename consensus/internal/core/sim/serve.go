package sim

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
)

// request is a command or a query of a client.
type request struct {
	client *client
	call   uint64
	cmd    []byte
	query  *command.Query
}

// line is where the replica has the command wait.
func (r *request) line() replica.Line {
	var c command.Cmd
	_ = command.Decode(r.cmd, &c) // our own
	return flow.LineOf(c.Op, len(r.cmd))
}

// verdict says what became of a request.
type verdict uint8

const (
	answered  verdict = iota
	notTaken          // certainly nothing happened: lead is a hint
	uncertain         // the leader lost its office
)

// reply answers a request.
type reply struct {
	call    uint64
	verdict verdict
	result  command.Result
	lead    uint64
	office  office // of the leader that answered; zero from others
}

// office is one term of one process as the leader: a link to it ends with it.
type office struct{ id, boot, term uint64 }

// office is zero unless this node serves as the leader.
func (n *node) office() office {
	if !n.rep.Serving() {
		return office{}
	}
	return office{n.id, n.boot, n.rep.Term()}
}

// ask is the arrival of a request.
func (n *node) ask(r request) {
	if n.up() {
		n.asked = append(n.asked, r)
		n.wake()
	}
}

// hear takes a request up. Whoever asks a leader is told by it, from then on, what
// concerns its session.
func (n *node) hear(r request) {
	if n.rep.Serving() {
		n.routes[r.client] = true
	}
	switch {
	case n.quiet:
		n.reply(r, notTaken, command.Result{})
	case r.query != nil && n.w.cfg.mutant.is(readLocally):
		n.reply(r, answered, n.machine.Query(r.query))
	case r.query != nil:
		n.reads.join(n, r)
	case n.w.cfg.mutant.shortcut(n, r):
	case n.rep.Enqueue(r.line(), n.w.cfg.mutant.rewrite(r.cmd)):
		n.queued[r.line()] = append(n.queued[r.line()], r)
	default:
		n.reply(r, notTaken, command.Result{})
	}
}

// reply answers a request, unless it is the leader's own. Like the real voter, a leader that has
// gone silent does not name itself, or the client would never try another node.
func (n *node) reply(r request, v verdict, result command.Result) {
	if r.client == nil {
		return
	}
	n.w.note("reply", n.at, r.call, uint64(v)<<32|uint64(result.Code))
	one := reply{call: r.call, verdict: v, result: result, lead: n.lead, office: n.office()}
	if n.quiet && one.lead == n.id {
		one.lead = 0
	}
	n.w.net.send(n.at, r.client.at, ofAnswer, func() { r.client.hear(one) })
}

// abandon tells everybody that the office is lost. Of what is in an entry nobody knows what becomes
// of it; what was still queued has certainly not happened (protocol 25).
func (n *node) abandon() {
	for _, number := range slices.Sorted(maps.Keys(n.waiting)) {
		for _, r := range n.waiting[number] {
			n.w.stats.Unknown++
			n.reply(r, uncertain, command.Result{})
		}
	}
	for _, r := range slices.Concat(n.queued[:]...) {
		n.reply(r, notTaken, command.Result{})
	}
	n.queued = [replica.Lines][]request{}
	clear(n.waiting)
	clear(n.routes)
}

// tell answers those who wait for an entry, and tells owners of sessions what
// happened to them.
func (n *node) tell(out *command.Outcome) {
	if out.Stamp.Proposer == n.id<<32|n.boot {
		for i, r := range n.waiting[out.Stamp.Number] {
			if n.w.cfg.mutant.is(shiftAnswers) {
				i = (i + 1) % len(n.waiting[out.Stamp.Number])
			}
			n.reply(r, answered, out.Answers[i].Result)
		}
		delete(n.waiting, out.Stamp.Number)
	}
	for i := range out.Events {
		e := out.Events[i]
		if c := n.w.owner(e.Session); c != nil && n.routes[c] && !n.quiet {
			n.w.net.send(n.at, c.at, ofNotice, func() { c.notice(&e) })
		}
	}
}

// owner finds the client of a session: the last process that has it.
func (w *world) owner(id command.SessionID) (last *client) {
	for _, c := range w.clients {
		if id != 0 && c.session.id == id && (last == nil || c.session.boot > last.session.boot) {
			last = c
		}
	}
	return last
}

// reads runs queries in rounds: one is under way, whoever comes meanwhile joins the
// next. A round that got lost is repeated under another number.
type reads struct {
	round   uint64
	running bool
	batch   []request // of the round under way
	next    []request
	ready   []confirmed
}

// confirmed is a batch that may be answered once index is applied.
type confirmed struct {
	index uint64
	batch []request
}

// join waits for the next round. The one under way may have been confirmed before this query came.
func (q *reads) join(n *node, r request) {
	q.next = append(q.next, r)
	if !q.running {
		q.begin(n)
	}
}

// begin starts a round for all who wait, those of a round that got lost included. Each
// has a number of its own: an answer to a former one may be from before a write that
// was acknowledged since (P1).
func (q *reads) begin(n *node) {
	q.batch, q.next = append(q.batch, q.next...), nil
	q.running = len(q.batch) > 0
	if !q.running {
		return
	}
	q.round++
	round := q.round
	n.rep.ReadIndex(q.id(n))
	n.later(4*n.w.tick, func() {
		switch {
		case !q.running || q.round != round:
			n.w.stats.Steps--
		case n.quiet && !n.w.cfg.mutant.is(quietTicksOnly):
			q.sendAway(n)
		default:
			q.begin(n)
			n.wake()
		}
	})
}

// sendAway has the readings made elsewhere: every round would keep a leader alive
// whose disk hangs (protocol 8).
func (q *reads) sendAway(n *node) {
	for _, r := range append(q.batch, q.next...) {
		n.reply(r, notTaken, command.Result{})
	}
	q.batch, q.next, q.running = nil, nil, false
}

func (q *reads) id(n *node) []byte {
	id := binary.BigEndian.AppendUint64(nil, n.id<<32|n.boot)
	return binary.BigEndian.AppendUint64(id, q.round)
}

func (q *reads) confirm(n *node, s raft.ReadState) {
	if !q.running || !bytes.Equal(s.RequestCtx, q.id(n)) {
		return // of a round that was given up, or of a former boot
	}
	q.ready = append(q.ready, confirmed{s.Index, q.batch})
	q.batch, q.running = nil, false
}

// answerReads answers what is confirmed and applied.
func (n *node) answerReads() {
	q := &n.reads
	for len(q.ready) > 0 && q.ready[0].index <= n.machine.Applied() {
		for _, r := range q.ready[0].batch {
			n.w.stats.Reads++
			n.reply(r, answered, n.machine.Query(n.w.cfg.mutant.mislead(r.query)))
		}
		q.ready = q.ready[1:]
	}
	if !q.running && len(q.next) > 0 {
		q.begin(n)
		n.wake()
	}
}
