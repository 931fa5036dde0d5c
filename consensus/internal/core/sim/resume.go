package sim

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
)

// estate is what a process has to know to take a session over from another one.
type estate struct {
	id     command.SessionID
	boot   uint64 // of the process that has it
	secret []byte
}

func (s *session) estate() estate { return estate{s.id, s.boot, s.secret} }

// close gives the session back as its owner: the belief ends first.
func (c *client) close() {
	c.farewell(command.OpCloseSession, &command.CloseSession{}, func() {})
}

// suspend ends the belief and leaves the session to the client's next process.
func (c *client) suspend(then func()) {
	c.w.stats.Suspended++
	c.farewell(command.OpSuspend, &command.Suspend{}, then)
}

// farewell is the last command of a process to its session. It goes on with the next
// thing when that is answered, or when it has waited long enough.
func (c *client) farewell(op command.Op, body command.Message, then func()) {
	s := &c.session
	seq := c.sequence()
	k := &call{cmd: encode(command.Cmd{Session: s.id, Seq: seq, Floor: s.open[0], Op: op}, body), patience: s.ttl / 2}
	k.done, k.failed = func(command.Result) { then() }, then
	c.lose()
	c.send(k)
}

// takeOver makes the client the next process of a session: its own from before a
// Suspend, or that of another client, which may believe in it for a while (protocol 2).
// then is called when nobody else does.
func (c *client) takeOver(e estate, then func()) {
	c.opening = true
	boot := e.boot + 1
	m := &command.Resume{
		Session: e.id, Proof: command.Proof(e.secret, boot), Seal: command.Seal(command.Proof(e.secret, boot+1)),
		Node: fmt.Sprint("c", c.at), Boot: 1, Nonce: c.w.rnd.Uint64(),
	}
	k := &call{cmd: encode(command.Cmd{Op: command.OpResume}, m)}
	k.done = func(r command.Result) {
		c.opening = false
		left := c.w.faults.ttl - c.w.faults.ttl/10
		if r.Code != command.OK || c.now()-k.began >= left {
			return // beat opens another one
		}
		c.w.stats.Taken++
		c.begun(estate{e.id, boot, e.secret}, k.began)
		if r.N > 0 && !c.w.cfg.mutant.is(resumeAtOnce) {
			c.session.second = true
			c.wait(r.N, func() { c.alone(e.id, then) })
			return
		}
		c.alone(e.id, then)
	}
	if c.w.cfg.mutant.is(resumeAsBefore) {
		c.opening = false
		c.begun(e, c.now())
		then()
		return
	}
	c.send(k)
}

// alone ends the time in which the process before may still believe.
func (c *client) alone(id command.SessionID, then func()) {
	if c.session.id == id && c.valid() {
		c.session.second = false
		then()
	}
}

// reclaim asks for all names that the process before may have held.
func (c *client) reclaim() {
	for _, name := range []string{"l0", "l1", "l2", electionName} {
		c.enter(&command.Acquire{Space: spaceOf(name), Name: name, Try: true})
	}
}

// restart is one process after another: suspended, or not and in the place of another.
func (c *client) restart() {
	if e := c.session.estate(); e.secret != nil && c.w.chance(2) {
		c.opening = true
		c.suspend(func() {
			c.wait(c.w.upTo(c.w.faults.ttl/2), func() { c.takeOver(e, c.reclaim) })
		})
		return
	}
	o := c.w.clients[c.w.rnd.IntN(len(c.w.clients))]
	if o == c || o.session.secret == nil {
		return
	}
	e := o.session.estate()
	c.close()
	c.takeOver(e, c.reclaim)
}

// end has an operator end the session of some client.
func (c *client) end() {
	o := c.w.clients[c.w.rnd.IntN(len(c.w.clients))]
	if o.session.id == 0 {
		return
	}
	c.do(command.OpEndSession, &command.EndSession{Session: o.session.id, Reason: "because"}, func(r command.Result) {
		if r.Code == command.OK {
			c.w.stats.Marked++
		}
	})
}
