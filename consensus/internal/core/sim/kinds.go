package sim

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// Names whose holders are not always alone, or are so at several names at once. Those of
// lockName stay with one holder each: readers would lessen what is seen of them.
const (
	poolName = "s"
	poolSize = 3 // permits at first
)

func sharedNames() []string { return []string{"r0", "r1"} }

// kind is what makes a hold another one than that of one lock for its client alone.
type kind struct {
	names   []string // all that it is of
	shared  bool
	slots   []uint64 // numbers of its permits
	revoked bool     // nothing is believed any more, although the program may still run
}

// kindStats counts what happened to such holds, and what others did to holds.
type kindStats struct {
	Reading, Together, Permits, Downgraded int // that were granted
	Asked, Marked, Taken, Forced           int // holds wanted back; marked as ending; freed by time, or by force
	Transfers, Resized                     int
	Late, TurnedAway                       int // waits that ended by a revocation before their grant was told, and for want of permits
}

// others does such things now and then, or mostly.
func (c *client) others() {
	n := 0
	if c.w.cfg.mixed {
		n = 3
	} else if c.w.chance(3) {
		n = 1
	}
	for range n {
		c.other()
	}
}

// other does one of the things that a lock for one client alone does not need.
func (c *client) other() {
	switch c.w.rnd.IntN(20) {
	case 0, 1, 2, 3:
		c.readOn()
	case 4, 5, 6, 7:
		c.revoke()
	case 8, 9:
		c.transfer()
	case 10, 11:
		c.resize()
	default:
		c.share()
	}
}

// share asks for a lock to read or write, for several at once, or for permits.
func (c *client) share() {
	names := sharedNames()
	at := c.w.rnd.IntN(len(names))
	m := &command.Acquire{Space: command.SpaceLock, Name: names[at], Try: c.w.chance(4), MaxHold: c.longest()}
	switch c.w.rnd.IntN(8) {
	case 0, 1, 2:
		m.Shared = true
	case 3:
		m.More = names[at+1:]
	case 4, 5, 6:
		m.Space, m.Name, m.Try = command.SpaceSemaphore, poolName, false
		m.Limit, m.Permits = poolSize, 1+c.w.rnd.Uint64N(poolSize)
	}
	c.hurry(c.enter(m))
}

// longest is how long a hold may last: mostly for ever.
func (c *client) longest() uint64 {
	if !c.w.chance(6) {
		return 0
	}
	return 1 + c.w.upTo(c.w.faults.ttl)
}

// readOn lets others read beside this client, if it writes.
func (c *client) readOn() {
	for _, name := range sharedNames() {
		if h := c.believes(name); h != nil && !h.shared && len(h.names) == 1 {
			c.downgrade(h)
			return
		}
	}
}

// downgrade makes a reader of a writer, which ends before anything is sent (protocol 12).
func (c *client) downgrade(h *hold) {
	h.ending = true
	c.do(command.OpDowngrade, &command.Downgrade{Name: h.name, Target: h.seq, Token: h.token}, func(r command.Result) {
		h.ending = false
		if r.Code != command.OK {
			c.w.check.refused(c, h, r)
			h.token = 0
			c.cancel(h) // whatever is left of it
			return
		}
		c.w.stats.Kinds.Downgraded++
		h.token, h.shared = r.Token, true
		c.hold(h)
	})
}

// revoke wants the holds of a name back, whoever has them.
func (c *client) revoke() {
	names := append(sharedNames(), lockName(0), lockName(1), electionName, poolName)
	name := names[c.w.rnd.IntN(len(names))]
	m := &command.Revoke{Space: spaceOf(name), Name: name, Unsafe: c.w.force && c.w.chance(2)}
	if c.w.chance(2) {
		m.Grace = c.w.upTo(c.w.faults.ttl)
	}
	c.order(m)
}

// order sends a revocation, and tells the checker what was meant by it.
func (c *client) order(m *command.Revoke) {
	seq := c.sequence()
	c.w.check.locks.orders[commandID{c.session.id, seq}] = m
	c.doAt(seq, command.OpRevoke, m, func(r command.Result) {
		if c.w.stats.Kinds.Asked += int(r.N); m.Unsafe {
			c.w.stats.Kinds.Forced += int(r.N)
		}
	})
}

// transfer makes another client lead, if that wants to.
func (c *client) transfer() {
	to := c.w.clients[c.w.rnd.IntN(len(c.w.clients))]
	c.do(command.OpTransfer, &command.Transfer{Name: electionName, Node: fmt.Sprint("c", to.at)}, func(r command.Result) {
		c.w.stats.Kinds.Transfers += int(r.N)
	})
}

// resize leaves one permit for a while, so that who waits for more is turned away.
func (c *client) resize() {
	m := &command.Resize{Name: poolName, First: poolSize, Permits: []uint64{1, poolSize, poolSize + 1}[c.w.rnd.IntN(3)]}
	c.do(command.OpResize, m, func(command.Result) { c.w.stats.Kinds.Resized++ })
}

// hold begins a belief, unless the hold was revoked before its owner knew of it.
func (c *client) hold(h *hold) {
	over := func(n command.Note) bool {
		return n.Seq == h.seq && (n.What == command.NoteEnding || n.What == command.NoteGone)
	}
	if slices.ContainsFunc(c.session.notes, over) {
		c.stop(h)
	}
	if c.believes(h.name) == h {
		c.w.check.begins(c, h)
	}
	c.plan(h)
}

// plan says when the program gives a hold back, whether it is revoked before or not.
func (c *client) plan(h *hold) {
	longest := []uint64{50 * millisecond, 3 * c.w.faults.ttl}[c.w.rnd.IntN(2)]
	switch {
	case c.w.calm:
		longest = 20 * millisecond
	case c.w.cfg.retaining: // only a lock that is found free is retained
		longest = 50 * millisecond
	case c.w.cfg.mixed: // what is shared lives by change
		longest = min(longest, 300*millisecond)
	}
	if !c.manual {
		c.wait(c.w.between(5*millisecond, longest), func() { c.release(h) })
	}
}

// stop ends the belief in a hold that is revoked.
func (c *client) stop(h *hold) {
	if h.revoked {
		return
	}
	h.revoked = true
	c.w.note("revoked", c.at, h.seq, uint64(h.token))
	c.ghosts = append(c.ghosts, c.guard(h))
	c.obey(h)
}

// obey gives a hold back that others want. Some programs do not, and go on as if nothing was.
func (c *client) obey(h *hold) {
	if !c.manual && c.w.chance(2) {
		c.wait(c.w.upTo(50*millisecond), func() { c.release(h) })
	}
}

// heed acts on what the answer to a renewal says of single requests, before the renewal
// counts (protocol 1).
func (c *client) heed(notes []command.Note) {
	now := notes
	if c.w.cfg.mutant.is(heedLate) {
		now = c.session.notes
	}
	c.session.notes = notes
	for _, n := range now {
		c.noted(n)
	}
}

// noted acts on one word about a hold or a wait. A belief ends here, before the renewal counts
// whose answer brought the word: else it would last for another TTL (protocol 1).
func (c *client) noted(n command.Note) {
	h := c.session.request(n.Seq)
	switch {
	case h == nil || h.ending:
	case n.What == command.NoteRecalled:
		if !c.w.cfg.mutant.is(deafToRecallNotes) {
			c.recall(h)
		}
	case h.token != 0:
		c.stop(h)
	default: // turned away; or granted and revoked, and the grant was told to nobody
		if n.What == command.NoteTooMany {
			c.w.stats.Kinds.TurnedAway++
		} else {
			c.w.stats.Kinds.Late++
		}
		c.cancel(h)
	}
}

// wanted takes the event that tells earlier what a note tells, or only asks for a hold.
func (c *client) wanted(e *command.Event) {
	switch h := c.session.request(e.Seq); {
	case e.Kind == command.EventTurnedAway:
		c.noted(command.Note{Seq: e.Seq, What: command.NoteTooMany})
	case e.N != 0:
		n := command.Note{Seq: e.Seq, What: command.NoteEnding}
		c.session.notes = append(c.session.notes, n) // its grant may not be through yet
		c.noted(n)
	case h != nil && h.token != 0:
		c.obey(h)
	}
}

// request finds a hold or a wait by the sequence of its Acquire.
func (s *session) request(seq uint64) *hold {
	for _, h := range s.holds {
		if h.seq == seq {
			return h
		}
	}
	return nil
}

// slots reads the numbers of permits out of a grant.
func slots(body []byte) (all []uint64) {
	var g command.Grants
	if len(body) == 0 || command.Decode(body, &g) != nil {
		return nil
	}
	for _, one := range g.Each {
		all = append(all, one.Slot)
	}
	return all
}
