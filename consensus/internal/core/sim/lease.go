package sim

import (
	"fmt"
	"maps"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// session is what the owner knows of its session. Who believes for how long rests on
// three times (protocol 19):
//
//	sent          a renewal leaves. If it is answered, the answer counts from here
//	until         0.9 TTL later: the owner believes nothing any more
//	world.lease   1.1 TTL after it was applied: the session is over, and others are granted
//
// The clocks of both run at rates of their own, up to a tenth off.
type session struct {
	id       command.SessionID
	boot     uint64 // how often it was resumed
	secret   []byte
	second   bool // the process before may still believe in it, so that this one does nothing yet
	ttl      uint64
	sent     uint64   // local time of the send of the last acknowledged renewal
	tried    uint64   // and of the last renewal
	renewing bool     // one is on its way
	over     bool     // its end was noticed: false is final
	seq      uint64   // of the last command
	open     []uint64 // sequences without an answer, ascending
	done     []uint64 // answered ones above the first of open
	grants   uint64   // SessionState.Grants when all waits were asked for last
	asking   bool     // they are being asked for
	assigned uint64   // tasks it has been told of
	newest   uint64   // Assignment.Total of the newest notice
	wanted   bool     // a Want was sent and not used up
	holds    map[string]*hold
	jobs     map[command.TaskID]*job
	seen     map[command.Token]bool // claims that it was told of
	notes    []command.Note         // what the last answer to a renewal said of single requests
}

func sortedNames[V any](m map[string]V) []string {
	names := make([]string, 0, len(m))
	for name := range m {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// interval is the time between two renewals: that of package session.
func (s *session) interval() uint64 { return min(s.ttl/5, 2*second) }

// until is the local time from which on the owner believes nothing any more: a tenth
// shorter than the TTL (S1). Package session stops earlier, to leave what runs under
// the session time to stop; here nothing is to spare, so that S1 is seen at its limit.
func (s *session) until() uint64 { return s.sent + s.ttl - s.ttl/10 }

// valid reports whether the session can be relied on at this moment.
func (c *client) valid() bool {
	s := &c.session
	if s.id != 0 && c.now() >= s.until() && !c.w.cfg.mutant.is(renewAfterLoss) {
		s.over = true
	}
	return s.id != 0 && !s.over && c.now() < s.until()
}

// openSession asks for a session, half of the time with a secret by which another process can take
// it over (protocol 2). The nonce makes copies of the request one session.
func (c *client) openSession() {
	c.opening = true
	m := &command.OpenSession{TTL: c.w.faults.ttl, Node: fmt.Sprint("c", c.at), Boot: 1, Nonce: c.w.rnd.Uint64()}
	var secret []byte
	if !c.w.calm && (c.manual || c.w.chance(2)) { // else it takes tasks
		secret = fmt.Append(nil, m.Nonce)
		m.Seal = command.Seal(command.Proof(secret, 1))
	}
	k := &call{cmd: encode(command.Cmd{Op: command.OpOpenSession}, m)}
	k.done = func(r command.Result) {
		if r.Code != command.OK {
			c.w.fail("client %d: a session is refused: %+v", c.at, r)
			return
		}
		c.affirm(estate{id: command.SessionID(r.N), secret: secret}, k.began)
	}
	c.send(k)
}

// affirm renews a session whose opening was answered so late that little is left of
// it. Nobody believes in it yet, so that a renewal after its end is no breach here.
func (c *client) affirm(e estate, sent uint64) {
	if ttl := c.w.faults.ttl; c.now()-sent <= ttl/2 {
		c.opening = false
		c.begun(e, sent)
		return
	}
	k := &call{cmd: encode(command.Cmd{Op: command.OpKeepAlive}, &command.KeepAlive{Sessions: []command.SessionID{e.id}})}
	k.done = func(r command.Result) {
		if s, ok := c.state(r); ok && s.Open {
			c.affirm(e, k.began)
			return
		}
		c.openSession()
	}
	c.send(k)
}

// begun is the begin of the belief in a session.
func (c *client) begun(e estate, sent uint64) {
	c.session = session{
		id: e.id, boot: e.boot, secret: e.secret, ttl: c.w.faults.ttl, seq: command.Sequences(e.boot),
		holds: map[string]*hold{}, jobs: map[command.TaskID]*job{}, seen: map[command.Token]bool{},
	}
	c.session.sent = c.trusted(sent)
	c.w.note("session", c.at, uint64(e.id), e.boot)
}

// trusted is the send that the answer to a renewal counts from.
func (c *client) trusted(sent uint64) uint64 {
	switch m := c.w.cfg.mutant; {
	case m.is(beliefFromAnswer):
		return c.now()
	case m.is(beliefFromLastSend):
		return max(sent, c.session.tried)
	case m.is(thinMargin):
		return sent + c.w.faults.ttl*8/100
	}
	return sent
}

// beat notices when the session is lost, and else renews it in time. It looks in this order,
// because a client that stood still must not renew what it has lost (protocol 24).
func (c *client) beat() {
	s := &c.session
	if s.id != 0 && !c.valid() && !(c.w.cfg.mutant.is(renewAfterLoss) && c.now() < s.until()+s.ttl) {
		c.lose()
	}
	if s.id == 0 {
		if !c.opening {
			c.openSession()
		}
		c.wait(c.w.faults.ttl/20, c.beat)
		return
	}
	due := s.sent + s.interval()
	if s.tried > s.sent {
		due = max(due, s.tried+s.interval()/4)
	}
	if now := c.now(); now >= due && (!s.renewing || c.w.cfg.mutant.is(beliefFromLastSend)) {
		c.renew()
		due = now + s.interval()/4
	}
	next := max(due, c.now()+s.interval()/8)
	if c.valid() {
		// The end of the belief is noticed when it comes, and not at the next renewal.
		next = min(next, s.until())
	}
	c.wait(next-c.now()+microsecond, c.beat)
}

// renew is where most of the rules about belief are kept, in the same order as in package session.
// An answer counts from the send of its request (S1); what it says of holds is heeded before it
// counts (protocol 1); it never brings a belief back that has ended (protocol 24); and its counters
// tell of notices that got lost (protocol 15).
func (c *client) renew() {
	s := &c.session
	id := s.id
	s.tried, s.renewing = c.now(), true
	k := &call{session: id, patience: max(s.interval(), 100*millisecond)}
	k.cmd = encode(command.Cmd{Op: command.OpKeepAlive}, &command.KeepAlive{Sessions: []command.SessionID{id}, Boots: []uint64{s.boot}})
	k.failed = func() {
		if s.id == id {
			s.renewing = false
		}
	}
	k.done = func(r command.Result) {
		state, ok := c.state(r)
		if !ok {
			return
		}
		s.renewing = false
		c.heed(state.Notes)
		if !c.valid() && !c.w.cfg.mutant.is(renewAfterLoss) { // too late: false is final
			return
		}
		switch {
		case state.Open || c.w.cfg.mutant.is(deafToEnd):
		case state.Ended != "": // what it holds is free as soon as its owner says so (protocol 1)
			c.close()
			return
		default:
			c.lose()
			return
		}
		s.sent = max(s.sent, c.trusted(k.began))
		if c.w.cfg.mutant.is(deafToCounters) {
			return
		}
		c.askWaits(&state.Grants)
		if state.Assigned > s.assigned {
			c.askClaims()
		}
	}
	c.send(k)
}

// state takes an answer apart that is about this session alone.
func (c *client) state(r command.Result) (s command.SessionState, ok bool) {
	var a command.KeepAliveAnswer
	if err := command.Decode(r.Body, &a); r.Code != command.OK || err != nil || len(a.States) != 1 {
		c.w.fail("client %d: the answer to a renewal makes no sense: %+v", c.at, r)
		return s, false
	}
	if c.w.cfg.mutant.is(renewWithoutNotes) {
		a.States[0].Notes = nil
	}
	return a.States[0], true
}

// lose ends everything that hung on the session. It is never renewed again. What it had is kept as
// ghosts and zombies: a process that does not know yet goes on to write and to report under them,
// and must be refused (P5, T1).
func (c *client) lose() {
	c.w.note("lost", c.at, uint64(c.session.id), 0)
	c.w.stats.Losses++
	for _, id := range c.callIDs() {
		if k := c.calls[id]; k != nil && k.session != 0 {
			c.drop(k)
		}
	}
	for _, name := range sortedNames(c.session.holds) {
		if h := c.session.holds[name]; h.token != 0 {
			c.ghosts = append(c.ghosts, c.guard(h))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.session.jobs)) {
		c.zombies = append(c.zombies, command.End{ID: id, Claim: c.session.jobs[id].claim, How: command.EndDone})
	}
	c.pending = 0
	c.session = session{}
}

// do sends a command of the session until it is answered or the session is lost. It
// returns the call.
func (c *client) do(op command.Op, body command.Message, done func(command.Result)) *call {
	return c.doAt(c.sequence(), op, body, done)
}

// sequence begins a command. As long as it is open the cluster keeps its
// answer for the next copy (L4).
func (c *client) sequence() uint64 {
	s := &c.session
	s.seq++
	s.open = append(s.open, s.seq)
	return s.seq
}

// doAt is do for a reserved sequence.
func (c *client) doAt(seq uint64, op command.Op, body command.Message, done func(command.Result)) *call {
	s := &c.session
	id := s.id
	cmd := command.Cmd{Session: id, Seq: seq, Floor: s.open[0], Op: op, Headroom: c.drawHeadroom(seq)}
	if c.at%2 == 0 { // others rely on the floor alone, as long as it does not lag far
		cmd.Done = slices.Clone(s.done)
	}
	k := &call{session: id, cmd: encode(cmd, body)}
	k.done = func(r command.Result) {
		c.w.check.acknowledged(id, seq, &r)
		s.settled(seq)
		if r.Code == command.NoSession {
			c.lose()
			return
		}
		done(r)
	}
	c.send(k)
	return k
}

// settled lets the next command say that the answer to seq is not needed any more:
// it came, or was given up.
func (s *session) settled(seq uint64) {
	i := slices.Index(s.open, seq)
	if i < 0 {
		return
	}
	s.open = slices.Delete(s.open, i, i+1)
	s.done = append(s.done, seq)
	floor := s.seq + 1
	if len(s.open) > 0 {
		floor = s.open[0]
	}
	s.done = slices.DeleteFunc(s.done, func(d uint64) bool { return d < floor })
}
