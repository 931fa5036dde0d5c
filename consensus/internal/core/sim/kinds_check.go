package sim

import (
	"math"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// holdings is the model of who has which lock, as the commands and events of the log
// tell it. What time does tells nobody: there the reference machine is asked, and the
// model says whether it was due.
type holdings struct {
	held    []*tenure                     // in the order of their grants
	asked   map[commandID]command.Acquire // of all that were let in
	orders  map[commandID]*command.Revoke // as their senders meant them
	wanted  []*command.Revoke             // by this entry
	taken   map[commandID]bool            // holds that their owners did not give back
	readers map[string]command.Token      // of the last generation
	unseen  map[string]command.Token      // how many tokens came and went within one entry
	// permits may have been given out by the semaphore by the end of this entry.
	permits uint64
	resized uint64 // and by that of the next one
}

const never = math.MaxUint64

// tenure is one hold. Its times are those of a revocation (protocol 1):
//
//	a Revoke is applied   its owner is asked to give the hold back
//	wanted, end           the grace is over, or the longest hold: its owner is told to stop
//	free                  a lease later nobody can believe in it any more: it must be over
type tenure struct {
	who     commandID
	space   command.Space
	name    string
	token   command.Token
	permits uint64
	since   uint64 // index of the entry
	end     uint64 // cluster time from which on its owner is told to stop
	free    uint64 // and from which on it must be over
	wanted  uint64 // until then its owner was asked to give it back, whichever process that is
}

func newHoldings() holdings {
	return holdings{
		asked: map[commandID]command.Acquire{}, orders: map[commandID]*command.Revoke{}, taken: map[commandID]bool{},
		readers: map[string]command.Token{}, unseen: map[string]command.Token{}, permits: poolSize, resized: poolSize,
	}
}

func (l *holdings) of(who commandID) *tenure {
	for _, t := range l.held {
		if t.who == who {
			return t
		}
	}
	return nil
}

// grant is a lock that went to somebody.
type grant struct {
	name   string
	token  command.Token
	to     commandID
	shared bool
}

// lockEffect follows the first copy of a command about locks.
func (c *checker) lockEffect(cmd *command.Cmd, r *command.Result) []grant {
	var release command.Release
	var cancel command.CancelWait
	var resize command.Resize
	switch {
	case cmd.Op == command.OpAcquire:
		return c.acquires(cmd, r)
	case r.Code != command.OK:
	case cmd.Op == command.OpRelease && command.Decode(cmd.Body, &release) == nil:
		c.freed(commandID{cmd.Session, release.Target})
	case cmd.Op == command.OpCancelWait && command.Decode(cmd.Body, &cancel) == nil:
		c.freed(commandID{cmd.Session, cancel.Target})
	case cmd.Op == command.OpDowngrade:
		return c.downgrades(cmd, r)
	case cmd.Op == command.OpRevoke:
		c.locks.wanted = append(c.locks.wanted, c.locks.orders[commandID{cmd.Session, cmd.Seq}])
	case cmd.Op == command.OpTransfer && r.N > 0: // 0: it leads already
		c.locks.wanted = append(c.locks.wanted, &command.Revoke{Space: command.SpaceElection, Name: electionName})
	case cmd.Op == command.OpResize && command.Decode(cmd.Body, &resize) == nil:
		c.resizes(resize.Permits)
	}
	return nil
}

// acquires follows an Acquire that was let in.
func (c *checker) acquires(cmd *command.Cmd, r *command.Result) []grant {
	var m command.Acquire
	if r.Code != command.OK && r.Code != command.Queued || command.Decode(cmd.Body, &m) != nil {
		return nil
	}
	who := commandID{cmd.Session, cmd.Seq}
	c.locks.asked[who] = m
	c.arrived(who, &m)
	if r.Code == command.Queued {
		return nil
	}
	if t := c.left(who, r.Token); t != nil {
		c.reclaimed(t, who)
		delete(c.queues.arrival, who) // it has not queued
		return nil
	}
	return c.holds(who, r.Token, r.Body)
}

// holds notes a grant: one lock, or all that were taken in one step.
func (c *checker) holds(who commandID, token command.Token, body []byte) []grant {
	m := c.locks.asked[who]
	t := &tenure{who: who, space: m.Space, name: m.Name, token: token, permits: m.Permits, since: c.applied, end: never, free: never, wanted: never}
	if m.MaxHold > 0 {
		t.end = c.machine.Clock() + m.MaxHold
	}
	c.locks.held = append(c.locks.held, t)
	c.w.stats.Kinds.count(&m)
	if len(m.More) == 0 {
		return []grant{{m.Name, token, who, m.Shared}}
	}
	var all command.Grants
	if command.Decode(body, &all) != nil || len(all.Each) != 1+len(m.More) {
		c.w.fail("L1: %d locks are granted to %+v in one step: %+v", 1+len(m.More), who, all)
	}
	var grants []grant
	for _, g := range all.Each {
		grants = append(grants, grant{name: g.Name, token: g.Token, to: who})
	}
	return grants
}

// count lets a test see that a run had something of each kind, and did not pass for want of it.
func (k *kindStats) count(m *command.Acquire) {
	switch {
	case m.Shared:
		k.Reading++
	case len(m.More) > 0:
		k.Together++
	case m.Permits > 0:
		k.Permits++
	}
}

// granted judges a change of hands: tokens are consecutive (L2) but for readers who come to
// others, and nobody else believes to hold the lock (S1).
func (c *checker) granted(g grant) {
	last, unseen := c.tokens[g.name], c.locks.unseen[g.name]
	joins := g.shared && g.token == last && c.locks.readers[g.name] == last
	switch {
	case joins:
	case g.token <= last || g.token > last+1+unseen:
		c.w.fail("L2: %q is granted with token %d after %d", g.name, g.token, last)
	default:
		c.locks.unseen[g.name] -= g.token - last - 1
	}
	c.tokens[g.name] = g.token
	if g.shared {
		c.locks.readers[g.name] = g.token
	}
	if g.to.seq != 0 { // or nobody has asked for it yet since its session was resumed
		c.alone(g)
		c.inOrder(g)
	}
}

// alone demands that nobody but who may have a lock now believes to have it (S1).
func (c *checker) alone(g grant) {
	if c.w.force || spaceOf(g.name) == command.SpaceSemaphore {
		return
	}
	for _, o := range c.w.clients {
		if h := o.believes(g.name); h != nil && (commandID{o.session.id, h.seq}) != g.to && !(h.shared && g.shared) {
			c.w.fail("S1: %q is granted to session %x with token %d while client %d believes to hold it with %d for another %d us",
				g.name, uint64(g.to.session), g.token, o.at, h.token, (o.session.until()-o.now())/microsecond)
		}
	}
}

// freed is for holds that their owners give back: what else takes one must have
// had a reason (see lasts).
func (c *checker) freed(who commandID) {
	c.locks.held = slices.DeleteFunc(c.locks.held, func(t *tenure) bool { return t.who == who })
}

// downgrades follows a writer who reads from now on, under the next token.
func (c *checker) downgrades(cmd *command.Cmd, r *command.Result) []grant {
	var m command.Downgrade
	if command.Decode(cmd.Body, &m) != nil {
		return nil
	}
	who := commandID{cmd.Session, m.Target}
	if t := c.locks.of(who); t != nil {
		t.token = r.Token
	}
	return []grant{{m.Name, r.Token, who, true}}
}

// resizes follows a new number of permits.
func (c *checker) resizes(n uint64) {
	c.locks.permits, c.locks.resized = max(c.locks.permits, n), n
}

// revoked follows the news that a hold is wanted back. Which command of the entry says
// for when is not known if there are several: then the latest counts.
func (c *checker) revoked(e *command.Event) {
	t, grace, some := c.locks.of(commandID{e.Session, e.Seq}), uint64(0), false
	if t == nil {
		return
	}
	for _, m := range c.locks.wanted {
		if t.space == m.Space && (t.name == m.Name || slices.Contains(c.locks.asked[t.who].More, m.Name)) {
			grace, some = max(grace, m.Grace), true
		}
	}
	if some { // or it has lasted for as long as it may
		t.wanted = min(t.wanted, c.machine.Clock()+grace)
		t.end = min(t.end, t.wanted)
	}
	// Once it is marked it lasts as long as its session, which has a new lease.
	if c.orphaned(t.who) {
		t.free = max(t.free, c.machine.Clock()+c.w.lease())
	}
}

// settle looks at all holds after an entry. Who is told to stop has until the end of the
// lease that it may believe in, and then the hold is over, whatever its owner does and
// however often its session is renewed (protocol 1).
func (c *checker) settle() {
	l, now, permits, more := &c.locks, c.machine.Clock(), uint64(0), false
	l.held = slices.DeleteFunc(l.held, func(t *tenure) bool {
		if !c.lasts(t, now) {
			l.taken[t.who] = true
			c.w.stats.Kinds.Taken++
			return true
		}
		permits += t.permits
		more = more || t.permits > 0 && t.since == c.applied
		return false
	})
	if more && permits > l.permits {
		c.w.fail("L1: a permit is granted, and %d of %d are held", permits, l.permits)
	}
	l.permits, l.wanted = l.resized, nil
}

// lasts reports whether a hold still exists, and checks that it ends neither early nor late.
func (c *checker) lasts(t *tenure, now uint64) bool {
	there := c.has(t)
	switch {
	case !there && t.end == never && t.since != c.applied:
		c.w.fail("L1: %q with token %d is taken from session %x, and nobody wanted it back", t.name, t.token, uint64(t.who.session))
	case hasBacklog(c.machine): // its timer may be waiting there (protocol 37)
	case there && now >= t.free:
		c.w.fail("protocol 1: %q with token %d was revoked, and session %x still has it %d ms after it must be free",
			t.name, t.token, uint64(t.who.session), (now-t.free)/millisecond)
	case there && now >= t.end && t.free == never:
		t.free = now + c.w.lease()
		c.w.stats.Kinds.Marked++
	}
	return there
}

// begins judges a belief that begins.
func (c *checker) begins(who *client, h *hold) {
	if c.w.force {
		return
	}
	c.backed(who, h)
	late := c.orphaned(commandID{who.session.id, h.seq}) // its session has gone on already
	for _, name := range h.names {
		for _, o := range c.w.clients {
			if other := o.believes(name); o != who && other != nil && !h.beside(other, late || c.orphaned(commandID{o.session.id, other.seq})) {
				c.w.fail("S1: client %d begins to believe that it holds %q with token %d, and client %d believes so with %d",
					who.at, name, h.token, o.at, other.token)
			}
		}
	}
}

// beside reports whether two clients may believe in these holds at one time: readers of
// one generation, and permits with numbers of their own. An orphan's generation has gone on
// without its owner.
func (h *hold) beside(o *hold, orphan bool) bool {
	if h.space != command.SpaceSemaphore {
		return h.shared && o.shared && (h.token == o.token || orphan)
	}
	return !slices.ContainsFunc(h.slots, func(s uint64) bool { return slices.Contains(o.slots, s) })
}

// backed demands that the log has the hold that a client believes in (S1).
func (c *checker) backed(who *client, h *hold) {
	if ref := (commandID{who.session.id, h.seq}); c.orphaned(ref) {
		if c.locks.of(ref) == nil {
			c.w.fail("S1: client %d believes that it holds %q with token %d, and the next process of its session has it or gave it away", who.at, h.name, h.token)
		}
		return
	}
	q := command.Query{Kind: command.QueryWait, Space: h.space, Name: h.name, Session: who.session.id, Seq: h.seq}
	if r := c.machine.Query(&q); r.Code != command.OK || r.Token != h.token {
		c.w.fail("S1: client %d believes for another %d us that it holds %q with token %d, and the log has %+v",
			who.at, (who.session.until()-who.now())/microsecond, h.name, h.token, r)
	}
}

// believed judges all beliefs after an entry. Between entries none begins unseen, and
// what time does is to end them.
func (c *checker) believed() {
	if c.w.force {
		return
	}
	for _, o := range c.w.clients {
		for _, name := range sortedNames(o.session.holds) {
			if h := o.believes(name); h != nil {
				c.backed(o, h)
			}
		}
	}
}

// refused judges an answer that says that a hold is gone which its owner has not given back.
func (c *checker) refused(who *client, h *hold, r command.Result) {
	if !c.locks.taken[commandID{who.session.id, h.seq}] {
		c.w.fail("L1: client %d ends its hold of %q, token %d, and is refused: %+v", who.at, h.name, h.token, r)
	}
}
