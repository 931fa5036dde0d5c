package sim

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// client is a node that does not vote: it has a session, a clock of its own and work
// to do. It follows the rules of packages session, hold and consensus.
type client struct {
	w     *world
	at    int
	clock clock
	lead  int    // place of the node that it takes for the leader
	link  office // whose answers it had last

	calls    map[uint64]*call
	lastCall uint64
	session  session
	opening  bool
	pending  int             // pieces of work under way
	ghosts   []command.Guard // holds of lost sessions: what a process does not know that was asleep
	zombies  []command.End   // and tasks
	watches  []*watch
	probe    probe
	manual   bool // works for a script, and does nothing by itself

	frozen bool
	asleep uint64 // own time since when its machine sleeps, or 0
	slept  uint64 // own time that a clock without suspend would not count
	thaw   []func()
}

// call is a request until it is answered. All its copies are the same bytes.
type call struct {
	id       uint64
	cmd      []byte
	query    *command.Query
	session  command.SessionID // it ends with that session
	patience uint64            // own time after which it is given up; 0 is never
	began    uint64            // local time of the first send
	attempt  int
	done     func(command.Result)
	failed   func() // it was given up
}

func newClient(w *world, at int) *client {
	c := &client{w: w, at: at, clock: w.newClock(), calls: map[uint64]*call{}, lead: w.rnd.IntN(len(w.nodes))}
	c.watches = []*watch{{topic: command.TopicKeys, name: "k"}, {topic: command.TopicElection, name: electionName}}
	return c
}

// now is the owner's clock: it counts the time in which the client was suspended
// (protocol 3).
func (c *client) now() uint64 {
	t := c.clock.read(c.w.now)
	if c.w.cfg.mutant.is(clockStopsInSuspend) {
		if c.asleep > 0 {
			t = c.asleep
		}
		t -= c.slept
	}
	return t
}

// later runs act after a delay of real time, or when the client thaws.
func (c *client) later(delay uint64, act func()) {
	var run func()
	run = func() {
		if c.frozen {
			c.thaw = append(c.thaw, run)
			return
		}
		act()
	}
	c.w.after(delay, run)
}

// wait is later by the client's own clock.
func (c *client) wait(d uint64, act func()) { c.later(c.clock.real(d), act) }

// begin starts the client's loops.
func (c *client) begin() {
	c.beat()
	if !c.manual {
		c.act()
		c.follow()
	}
}

// callIDs are in order. What follows from the order of a map would be another
// one in each run of a seed.
func (c *client) callIDs() (ids []uint64) {
	for id := range c.calls {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

func encode(cmd command.Cmd, body command.Message) []byte {
	cmd.Body = command.Encode(body)
	return command.Encode(&cmd)
}

// ask sends a query until it is answered or the session is lost.
func (c *client) ask(q *command.Query, done func(command.Result)) {
	c.send(&call{query: q, session: c.session.id, done: done})
}

func (c *client) send(k *call) {
	c.lastCall++
	k.id, k.began = c.lastCall, c.now()
	c.calls[k.id] = k
	c.try(k)
}

// drop forgets a call: its answer is not wanted any more, and its outcome unknown.
func (c *client) drop(k *call) {
	if c.calls[k.id] != k {
		return
	}
	delete(c.calls, k.id)
	if k.failed != nil {
		k.failed()
	}
}

// try sends one copy, and another one later if no answer comes. Copies go to other nodes, too, and
// are not taken back: the log may get several of them, in any order (L4).
func (c *client) try(k *call) {
	if c.calls[k.id] != k {
		return
	}
	if k.patience > 0 && c.now()-k.began >= k.patience {
		c.drop(k)
		return
	}
	if k.attempt++; k.attempt > 1 {
		c.w.stats.Retries++
		c.w.cfg.mutant.renumber(c, k)
	}
	attempt, to := k.attempt, c.lead
	if k.query != nil && c.w.chance(2) { // as a voter, which asks itself
		to = c.w.rnd.IntN(len(c.w.nodes))
	}
	n := c.w.nodes[to]
	c.w.net.send(c.at, n.at, ofRequest, func() { n.ask(request{client: c, call: k.id, cmd: k.cmd, query: k.query}) })
	c.later(c.w.between(150*millisecond, 400*millisecond), func() {
		if c.calls[k.id] != k || k.attempt != attempt {
			c.w.stats.Steps--
			return
		}
		c.lead = c.another(to)
		c.try(k)
	})
}

// another returns a node that did not just leave a call unanswered, if there is one.
func (c *client) another(silent int) int {
	n := len(c.w.nodes)
	if n == 1 {
		return silent
	}
	return (silent + 1 + c.w.rnd.IntN(n-1)) % n
}

// hear takes an answer, now or when the client thaws.
func (c *client) hear(r reply) {
	if c.frozen {
		c.thaw = append(c.thaw, func() { c.settle(r) })
		return
	}
	c.settle(r)
}

// settle handles the reply to any copy of a call. A query that met the backlog is repeated (protocol 37).
// A refused call goes to the leader that the reply names, or else to a random node.
func (c *client) settle(r reply) {
	c.meet(r.office)
	k := c.calls[r.call]
	switch {
	case k == nil:
	case r.verdict == answered && k.query != nil && r.result.Code == command.Busy:
		c.later(c.w.between(millisecond, 20*millisecond), func() { c.try(k) })
	case r.verdict == answered:
		delete(c.calls, k.id)
		c.w.stats.Answers++
		k.done(r.result)
	case r.verdict == notTaken && r.lead != 0:
		c.lead = c.w.place(r.lead).at
		c.later(c.w.between(10*millisecond, 40*millisecond), func() { c.try(k) })
	default:
		c.lead = c.w.rnd.IntN(len(c.w.nodes))
		c.later(c.w.between(20*millisecond, 80*millisecond), func() { c.try(k) })
	}
}

// meet notes whose link it has. After a change whatever the former leader had to
// tell may be lost: the session asks for what it waits for (protocol 15).
func (c *client) meet(o office) {
	if o.id == 0 || o.term < c.link.term || o == c.link {
		return
	}
	c.link, c.lead = o, c.w.place(o.id).at
	if c.valid() {
		c.askWaits(nil)
		c.askClaims()
	}
}

// busy names something that the client has not ended yet. It is what a run reports
// that does not come to rest.
func (c *client) busy() string {
	for _, id := range c.callIDs() {
		if k := c.calls[id]; k.patience == 0 && !k.background() {
			return fmt.Sprintf("call %x, %s, tried %d times", id, k.what(), k.attempt)
		}
	}
	for _, name := range sortedNames(c.session.holds) {
		h := c.session.holds[name]
		return fmt.Sprintf("lock %q, sequence %d, token %d", name, h.seq, h.token)
	}
	if n := len(c.session.jobs); n > 0 {
		return fmt.Sprint(n, " tasks")
	}
	return ""
}

// background calls are repeated for ever: one is always under way.
func (k *call) background() bool { return k.query != nil && k.query.Kind == command.QueryHistory }

// what names the call, for reports.
func (k *call) what() string {
	if k.query != nil {
		return fmt.Sprintf("query %d of %q", k.query.Kind, k.query.Name)
	}
	var cmd command.Cmd
	if command.Decode(k.cmd, &cmd) != nil {
		return "not a command"
	}
	return fmt.Sprintf("op %d, sequence %d of session %x", cmd.Op, cmd.Seq, uint64(cmd.Session))
}
