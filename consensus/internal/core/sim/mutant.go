package sim

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/internal/command"
)

// mutant is a rule that a run breaks on purpose: the tests demand that some seed
// notices. Each stands for an error that the code around the cores could have.
type mutant uint8

const (
	sound                mutant = iota
	ackBeforeSync               // acknowledgements leave before their write is durable
	staleNow                    // the stamp is read before the commands are taken (protocol 20 a)
	expireUnchecked             // sessions end as the leader saw them when it proposed that
	renewInMemory               // renewals are answered from memory and not logged (protocol 16)
	noDedup                     // a repeated command gets a new sequence
	beliefFromAnswer            // the owner believes from the answer on, not from the send
	beliefFromLastSend          // an answer counts for the latest renewal sent (protocol 20 c)
	believeUntilReleased        // the belief ends with the answer to the release (protocol 12)
	readLocally                 // queries are answered without a round of confirmation
	alterEntry                  // one replica applies something else than the others
	forgetSnapshot              // a restart goes on from a snapshot without its state
	noWatchdog                  // a leader whose disk hangs keeps its office (protocol 8)
	quietTicksOnly              // and answers the reads of others, although its ticks stand still
	clockStopsInSuspend         // the owner's clock does not count suspend (protocol 3)
	thinMargin                  // the owner believes for 98 % of the TTL (protocol 19)
	renewAfterLoss              // a session is renewed after its end was noticed (protocol 24)
	deafToCounters              // the counters in answers are no reason to ask (protocol 15)
	cancelForgets               // a cancel that finds no wait leaves no trace (protocol 11)
	restartLeases               // a new leader renews all sessions (protocol 18, LS-03)
	watchSkips                  // a watch goes on behind the change after the last one
	shiftAnswers                // the answers of an entry go to the wrong ones of its commands
	fullAcks                    // what a full disk refuses is acknowledged
	brokenAcks                  // and what a broken one does
	installAtReceipt            // a snapshot is installed before raft wants it (protocol 17)
	answerBeforeSwap            // raft hears of a snapshot before the machine has its state
	swapByAppender              // a snapshot overtakes what is queued, which is applied after it
	staleSnapshot               // a newcomer is sent a snapshot from before it had its seat
	promoteEarly                // a learner gets a vote before it has the log (V1)
	deafToQuorum                // the votes change whoever answers (V1)
	removeFirst                 // a voter is removed without being demoted first
	reuseID                     // a lost directory comes back under its raft id (protocol 14)
	acceptRefused               // one replica carries out a change that the others refuse
	swapLeader                  // a leader gives its own seat away before its office
	resumeAtOnce                // who resumes believes while the process before may (protocol 2)
	resumeAsBefore              // who resumes goes on with the boot and the tokens of before
	deafToEnd                   // an ending session is renewed all the same (protocol 1)
	renewWithoutNotes           // answers do not say which holds are ending (protocol 1)
	heedLate                    // a renewal counts before its owner looks at what it says
	freeAtMark                  // a revoked hold is free at once, whatever its owner believes
	endWithSession              // a revoked hold ends with its session, which is renewed on
	mixReaders                  // writers are taken for readers, and readers let in beside them
	hintWithoutTerm             // the index in a refused vote is committed without comparing terms in raft's own log
	releaseInUse                // a recall releases a lock that is in use (protocol 39)
	retainGuarded               // a lock is retained although a guard has named it
	deafToRecallNotes           // only the event tells of a recall
	mutants
)

func (m mutant) is(other mutant) bool { return m == other }

// hasty sends the responses that go to peers before the write, or without it.
func (m mutant) hasty(n *node, msgs []*raftpb.Message, when mutant) {
	if m != when {
		return
	}
	for _, w := range msgs {
		for _, resp := range w.GetResponses() {
			if resp.GetTo() != n.id {
				n.send(resp)
			}
		}
	}
}

// overrule lets a leader end overdue sessions by a command that does not look at
// their deadlines again, or renew all of them when it enters its office.
func (m mutant) overrule(n *node) {
	if m != expireUnchecked && m != restartLeases || !n.rep.Serving() {
		return
	}
	for _, c := range n.w.clients {
		id := c.session.id
		if id == 0 || n.machine.Query(&command.Query{Kind: command.QuerySession, Session: id}).Code != command.OK {
			continue
		}
		cmd := encode(command.Cmd{Op: command.OpKeepAlive}, &command.KeepAlive{Sessions: []command.SessionID{id}})
		if m == expireUnchecked {
			overdue, some := n.machine.Expirable()
			if !some || overdue > n.machine.Clock()+n.w.faults.ttl/2 {
				continue
			}
			cmd = command.Encode(&command.Cmd{Session: id, Seq: 1 << 40, Op: command.OpCloseSession})
		} else if n.office() == n.entered {
			continue
		}
		n.rep.Enqueue(replica.Prompt, cmd)
		n.queued[replica.Prompt] = append(n.queued[replica.Prompt], request{client: c})
	}
	n.entered = n.office()
}

// shortcut answers a request without the log, and reports whether it did: a renewal
// out of the leader's memory, or a cancel that finds nothing to end.
func (m mutant) shortcut(n *node, r request) bool {
	var c command.Cmd
	if m != renewInMemory && m != cancelForgets || !n.rep.Serving() || command.Decode(r.cmd, &c) != nil {
		return false
	}
	switch {
	case m == renewInMemory && c.Op == command.OpKeepAlive:
		var k command.KeepAlive
		_ = command.Decode(c.Body, &k)
		a := command.KeepAliveAnswer{States: make([]command.SessionState, len(k.Sessions))}
		for i, id := range k.Sessions {
			q := n.machine.Query(&command.Query{Kind: command.QuerySession, Session: id})
			_ = command.Decode(q.Body, &a.States[i]) // not open leaves it zero
		}
		n.reply(r, answered, command.Result{Body: command.Encode(&a)})
		return true
	case m == cancelForgets && c.Op == command.OpCancelWait:
		var k command.CancelWait
		_ = command.Decode(c.Body, &k)
		q := n.machine.Query(&command.Query{Kind: command.QueryWait, Space: k.Space, Name: k.Name, Session: c.Session, Seq: k.Target})
		if q.Code == command.NotFound {
			n.reply(r, answered, q)
			return true
		}
	}
	return false
}

// mislead changes a query on its way to the machine.
func (m mutant) mislead(q *command.Query) *command.Query {
	if m != watchSkips || q.Kind != command.QueryHistory || q.Rev == 0 {
		return q
	}
	later := *q
	later.Rev++
	return &later
}

// renumber gives a repeated command a new sequence.
func (m mutant) renumber(c *client, k *call) {
	var cmd command.Cmd
	if m != noDedup || k.cmd == nil || command.Decode(k.cmd, &cmd) != nil || cmd.Op != command.OpAdd && cmd.Op != command.OpTxn {
		return
	}
	c.session.seq++
	cmd.Seq, cmd.Floor, cmd.Done = c.session.seq, 0, nil
	k.cmd = command.Encode(&cmd)
}

// alter changes one entry on its way into one replica.
func (m mutant) alter(n *node, msg *raftpb.Message) *raftpb.Message {
	if m != alterEntry || n.id != 1 || !n.w.chance(50) {
		return msg
	}
	msg = proto.Clone(msg).(*raftpb.Message)
	for _, e := range msg.GetEntries() {
		if s, cmds, err := command.DecodeEntry(e.GetData()); err == nil {
			s.Wall++
			e.Data = command.AppendEntry(nil, s, cmds)
		}
	}
	return msg
}

// rewrite changes a command on its way into the log.
func (m mutant) rewrite(cmd []byte) []byte {
	var c command.Cmd
	if m != freeAtMark && m != endWithSession && m != mixReaders || command.Decode(cmd, &c) != nil {
		return cmd
	}
	var revoke command.Revoke
	var acquire command.Acquire
	switch {
	case m == mixReaders && c.Op == command.OpAcquire && command.Decode(c.Body, &acquire) == nil:
		acquire.Shared = acquire.Space == command.SpaceLock && len(acquire.More) == 0
		return encode(c, &acquire)
	case m != mixReaders && c.Op == command.OpRevoke && command.Decode(c.Body, &revoke) == nil:
		if revoke.Unsafe = m == freeAtMark; m == endWithSession {
			revoke.Grace = 1 << 50
		}
		return encode(c, &revoke)
	}
	return cmd
}
