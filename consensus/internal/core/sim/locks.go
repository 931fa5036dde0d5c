package sim

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

const electionName = "e"

// hold is a lock or a leadership that the client asked for, and has once there is a
// token.
type hold struct {
	space  command.Space
	name   string
	seq    uint64
	token  command.Token
	ending bool // a cancel or release is on its way: nothing is believed any more
	kind
	retention

	granted func() // told of the grant; nil tells nobody
}

// believes reports whether the client takes itself for the holder of a lock.
func (c *client) believes(name string) *hold {
	h := c.session.holds[name]
	if h == nil || h.token == 0 || h.ending || h.revoked || !c.valid() {
		return nil
	}
	return h
}

func lockName(i int) string { return [...]string{"l0", "l1", "l2"}[i] }

// spaceOf keeps the names of locks and elections apart, so that one map has both.
func spaceOf(name string) command.Space {
	switch name {
	case electionName:
		return command.SpaceElection
	case poolName:
		return command.SpaceSemaphore
	}
	return command.SpaceLock
}

// acquire draws the options of a request, so that all ways to wait for a name meet one another.
func (c *client) acquire(name string) {
	m := &command.Acquire{Space: spaceOf(name), Name: name, Try: c.w.chance(4), MaxHold: c.longest()}
	if c.w.chance(8) {
		m.LockDelay = c.w.upTo(300 * millisecond)
	}
	if m.Space == command.SpaceElection {
		m.Try, m.Score, m.Value = false, c.w.rnd.Uint64N(2), fmt.Append(nil, c.at)
	}
	if c.w.cfg.retaining && m.Space == command.SpaceLock && m.MaxHold == 0 {
		m.Value = []byte(command.ValueRetain)
	}
	c.hurry(c.enter(m))
}

// hurry gives some requests a context that ends before their answer comes, or soon after.
func (c *client) hurry(h *hold) {
	if h != nil && c.w.chance(6) {
		c.wait(c.w.upTo(100*millisecond), func() { c.cancel(h) })
	}
}

// enter asks for a name, or for several, if the client has not asked already.
func (c *client) enter(m *command.Acquire) *hold {
	h := &hold{space: m.Space, name: m.Name, kind: kind{names: append([]string{m.Name}, m.More...), shared: m.Shared}}
	if slices.ContainsFunc(h.names, func(name string) bool { return c.session.holds[name] != nil }) {
		return nil
	}
	for _, name := range h.names {
		c.session.holds[name] = h
	}
	h.seq = c.sequence()
	c.doAt(h.seq, command.OpAcquire, m, func(r command.Result) {
		switch r.Code {
		case command.OK:
			h.retained = r.N == 1
			c.granted(h, r)
		case command.Queued:
			c.w.stats.Waits++
			if !c.manual && !c.w.chance(4) { // the others wait for as long as it takes
				c.wait(c.w.between(50*millisecond, 4*c.w.faults.ttl), func() { c.cancel(h) })
			}
		default:
			if !h.ending {
				c.freed(h)
			}
		}
	})
	return h
}

// granted begins the belief, and plans its end. A grant may be told three times, by the answer, a
// notice and the reply to a question: only the first counts.
func (c *client) granted(h *hold, r command.Result) {
	if c.session.holds[h.name] != h || h.token != 0 || h.ending {
		return
	}
	h.token, h.slots = r.Token, slots(r.Body)
	c.w.stats.Grants++
	c.w.note("holds", c.at, h.seq, uint64(h.token))
	if h.granted != nil {
		h.granted()
	}
	if h.space == command.SpaceElection {
		c.w.stats.Elected++
		c.announce(h)
	}
	c.hold(h)
}

// announce changes what a leader says of itself, if it still is one.
func (c *client) announce(h *hold) {
	m := &command.Announce{Name: h.name, Target: h.seq, Token: h.token, Value: fmt.Append(nil, c.at, h.token)}
	c.do(command.OpAnnounce, m, func(r command.Result) {
		if r.Code != command.OK && c.believes(h.name) == h && !c.w.force {
			c.w.fail("L1: what client %d announces under token %d of %q is refused while it leads: %+v", c.at, h.token, h.name, r)
		}
	})
}

// release ends the belief before anything is sent (protocol 12), unless the lock is retained.
func (c *client) release(h *hold) {
	if c.session.holds[h.name] != h || h.token == 0 || h.ending || c.park(h) {
		return
	}
	h.ending = !c.w.cfg.mutant.is(believeUntilReleased)
	if c.w.cfg.retaining { // the next request for the name may overtake the release
		c.freed(h)
	}
	m := &command.Release{Space: h.space, Name: h.name, Target: h.seq, Token: h.token}
	c.do(command.OpRelease, m, func(r command.Result) {
		if r.Code != command.OK {
			c.w.check.refused(c, h, r)
		}
		c.freed(h)
		if c.w.chance(4) && !c.manual {
			c.releaseAgain(h, m)
		}
	})
}

// releaseAgain is the release of a caller who was not told how the first one ended:
// under another sequence, perhaps when somebody else has the name (protocol 12).
func (c *client) releaseAgain(h *hold, m *command.Release) {
	c.do(command.OpRelease, m, func(r command.Result) {
		if r.Code != command.NotFound {
			c.w.fail("L1: the second release of %q by client %d, token %d, is answered %+v", h.name, c.at, h.token, r)
		}
	})
}

// freed forgets a hold or a wait. Its names may have gone to a later request of this client.
func (c *client) freed(h *hold) {
	for _, name := range h.names {
		if c.session.holds[name] == h {
			delete(c.session.holds, name)
		}
	}
}

// cancel gives a wait up, whatever became of it: no copy of its Acquire may leave
// the client in line for ever (protocol 11).
func (c *client) cancel(h *hold) {
	if c.session.holds[h.name] != h || h.token != 0 || h.ending {
		return
	}
	h.ending = true
	c.w.stats.Cancels++
	for _, id := range c.callIDs() { // nobody waits for the answer to the Acquire any more
		if k := c.calls[id]; k.session == c.session.id && k.seq() == h.seq {
			delete(c.calls, id)
		}
	}
	m := &command.CancelWait{Space: h.space, Name: h.name, Target: h.seq}
	c.do(command.OpCancelWait, m, func(command.Result) {
		c.session.settled(h.seq) // its outcome is given up
		c.freed(h)
	})
}

// seq returns the sequence of a command, 0 of anything else.
func (k *call) seq() uint64 {
	var cmd command.Cmd
	if k.cmd == nil || command.Decode(k.cmd, &cmd) != nil {
		return 0
	}
	return cmd.Seq
}

// askWaits asks for the state of every wait, because the notice of a grant may be
// lost (protocol 15). As long as the cluster's count of the session's grants, if it
// is known, stands still, nothing can have been missed.
func (c *client) askWaits(grants *uint64) {
	s := &c.session
	var waits []*hold
	for _, name := range sortedNames(s.holds) {
		if h := s.holds[name]; h.token == 0 && !h.ending {
			waits = append(waits, h)
		}
	}
	idle := s.asking || grants != nil && *grants == s.grants
	if grants != nil && len(waits) == 0 {
		s.grants = *grants
	}
	if idle || len(waits) == 0 {
		return
	}
	s.asking = true
	left := len(waits)
	for _, h := range waits {
		q := &command.Query{Kind: command.QueryWait, Space: h.space, Name: h.name, Session: s.id, Seq: h.seq}
		c.ask(q, func(r command.Result) {
			if r.Code == command.OK && h.token == 0 {
				c.w.stats.Recalled++
				c.granted(h, r)
			}
			if left--; left == 0 {
				s.asking = false
				if grants != nil {
					s.grants = *grants
				}
			}
		})
	}
}

// look reads a lock as anybody may.
func (c *client) look(name string) {
	least := c.w.check.tokens[name]
	c.ask(&command.Query{Kind: command.QueryLock, Space: spaceOf(name), Name: name}, func(r command.Result) {
		var info command.LockInfo
		if r.Code == command.OK && command.Decode(r.Body, &info) != nil || len(info.Holders) > 1 {
			c.w.fail("L1: %q has %d holders", name, len(info.Holders))
		}
		if info.Last < least {
			c.w.fail("P1: client %d reads %q at token %d after %d was given", c.at, name, info.Last, least)
		}
	})
}

func (c *client) guard(h *hold) command.Guard {
	return command.Guard{Space: h.space, Name: h.name, Hold: command.HoldRef{Session: c.session.id, Seq: h.seq}, Token: h.token}
}

// guards returns a hold for a transaction to depend on: a current one, or one that
// was lost, or none.
func (c *client) guards() []command.Guard {
	if n := len(c.ghosts); n > 0 && c.w.chance(2) {
		return c.ghosts[n-1:]
	}
	for _, name := range sortedNames(c.session.holds) {
		if h := c.believes(name); h != nil && !h.idle && c.w.chance(2) {
			h.guarded = true
			return []command.Guard{c.guard(h)}
		}
	}
	return nil
}
