package sim

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
)

// swap reads a key and changes it if nobody else has.
func (c *client) swap(key string) {
	c.pending++
	// Before the question leaves: what is acknowledged from now on may be in the
	// answer, and need not (P1).
	least := c.w.check.swapped[key]
	c.ask(&command.Query{Kind: command.QueryKey, Name: key}, func(r command.Result) {
		var e command.KeyEntry
		if r.Code == command.OK {
			if err := command.Decode(r.Body, &e); err != nil {
				c.w.fail("client %d: %q: %w", c.at, key, err)
			}
		}
		if e.Rev < least {
			c.w.fail("P1: client %d reads %q at revision %d after %d was acknowledged", c.at, key, e.Rev, least)
		}
		if !c.valid() {
			return
		}
		m := &command.Txn{Guards: c.guards(), Checks: []command.Check{{Key: key, Rev: e.Rev}}, Ops: []command.KeyOp{{Kind: command.KeyPut, Key: key, Value: fmt.Append(nil, c.at, c.session.seq)}}}
		c.do(command.OpTxn, m, func(r command.Result) {
			c.pending--
			switch r.Code {
			case command.StaleToken:
				c.w.stats.Refused++
			case command.OK:
				c.w.stats.Swaps++
				c.w.check.swapped[key] = max(c.w.check.swapped[key], r.Rev)
				c.w.check.newest = max(c.w.check.newest, r.Rev)
			}
		})
	})
}

// add is the command that shows whether it was applied twice: no value may be
// answered to two callers (L4).
func (c *client) add() {
	c.pending++
	c.w.check.issued++
	c.do(command.OpAdd, &command.Add{Name: "n", Delta: 1}, func(r command.Result) {
		c.pending--
		c.w.check.summed(r.N)
	})
}

// total reads the counter.
func (c *client) total() {
	least := c.w.check.counted
	c.ask(&command.Query{Kind: command.QueryCounter, Name: "n"}, func(r command.Result) {
		if r.N < least || r.N > c.w.check.issued {
			c.w.fail("P1: client %d reads the counter as %d: %d was acknowledged before, %d were begun", c.at, r.N, least, c.w.check.issued)
		}
	})
}

// watch follows the changes of some keys, or of an election, page by page: at any
// voter, as a watcher does whose stream broke after each page.
type watch struct {
	topic command.Topic
	name  string
	at    command.Rev // everything up to it was seen
	asked bool
}

// follow asks for the next page of every watch now and then.
func (c *client) follow() {
	for _, t := range c.watches {
		if !t.asked {
			c.page(t)
		}
	}
	c.wait(c.w.between(c.w.pace, 3*c.w.pace), c.follow)
}

// page asks any node for the next few changes. Pages must join without a gap, although each may
// come from another replica, one that lags perhaps (P7).
func (c *client) page(t *watch) {
	t.asked = true
	least := c.w.check.newest
	q := &command.Query{Kind: command.QueryHistory, Topic: t.topic, Name: t.name, Rev: t.at, Limit: 1 + c.w.rnd.Uint64N(4)}
	c.send(&call{query: q, done: func(r command.Result) {
		t.asked = false
		var list command.EventList
		if r.Code != command.OK || command.Decode(r.Body, &list) != nil {
			c.w.fail("P7: client %d is refused what came after revision %d: %+v", c.at, t.at, r)
			return
		}
		if r.N == 0 && r.Rev < least {
			c.w.fail("P1: client %d is told that nothing came after %d, and %d was acknowledged", c.at, r.Rev, least)
		}
		c.w.check.watched(c, t, list.Events, r.Rev)
		c.w.stats.Watched += len(list.Events)
		if t.at = max(t.at, r.Rev); r.N != 0 {
			c.page(t)
		}
	}})
}
