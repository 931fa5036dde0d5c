package sim

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
)

// act begins a piece of work now and then.
func (c *client) act() {
	if c.valid() && !c.session.second && !c.w.calm && c.pending < 3 {
		c.shrinkBatch()
		if c.something(); c.valid() { // it may have given its session away
			c.others()
		}
	}
	switch {
	case !c.valid():
	case c.session.secret == nil:
		c.want()
	case c.w.calm:
		c.close() // the next one takes tasks: at last somebody has to do them
	}
	c.wait(c.w.between(c.w.pace/8, c.w.pace), c.act)
}

// something begins a random piece of work. Work that ends the session is rare, or few locks would be
// held for long enough to be contended.
func (c *client) something() {
	if c.w.chance(60) {
		c.restart()
		return
	}
	if c.w.versions.batchSet && c.w.chance(30) {
		c.bulk()
		return
	}
	if c.w.cfg.retaining && c.w.chance(3) {
		c.acquire(lockName(c.at % 3))
	}
	switch c.w.rnd.IntN(12) {
	case 0, 1, 2:
		c.acquire(lockName(c.w.rnd.IntN(3)))
	case 3:
		c.acquire(electionName)
	case 4, 5:
		c.swap(fmt.Sprint("k", c.w.rnd.IntN(2)))
	case 6, 7:
		c.add()
	case 8:
		c.total()
	case 9, 10:
		c.submit()
		c.haunt()
	case 11:
		if c.look([]string{"l0", "l1", "l2", electionName}[c.w.rnd.IntN(4)]); c.w.chance(8) {
			c.end()
		}
	}
}

// notice takes an event of the session, now or when the client thaws.
func (c *client) notice(e *command.Event) {
	c.later(0, func() {
		if e.Session != c.session.id {
			return
		}
		switch e.Kind {
		case command.EventGranted:
			if h := c.session.holds[e.Name]; h != nil && h.seq == e.Seq {
				c.granted(h, command.Result{Token: e.Token, Body: e.Body})
			}
		case command.EventRevoked, command.EventTurnedAway:
			c.wanted(e)
		case command.EventRecalled:
			c.recall(c.session.request(e.Seq))
		case command.EventAssigned:
			var a command.Assignment
			if err := command.Decode(e.Body, &a); err != nil {
				c.w.fail("client %d: an assignment: %w", c.at, err)
				return
			}
			c.session.assigned += c.assigned(&a)
		case command.EventClosed:
			c.lose()
		}
	})
}
