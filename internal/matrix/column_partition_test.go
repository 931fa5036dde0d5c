package matrix

import (
	"slices"
	"time"
)

func init() {
	column(condition{name: "partition", allVote: true, run: func(c *cell) { isolate(c, c.a) }})
	column(condition{name: "no_quorum", allVote: true, run: func(c *cell) { isolate(c, c.home()...) }})
}

// isolate cuts hosts off for longer than the longest default session lasts, which is 16.5 s.
func isolate(c *cell, hosts ...*host) {
	c.startAll()
	c.lead(c.core)
	c.warmUp()
	c.allow(slices.Concat(timeouts, lostLeases)...)
	for _, h := range hosts {
		c.network.Isolate(h.addr())
		c.network.Isolate(h.gatewayAddr())
	}
	c.work(23 * time.Second)
	c.network.Heal()
}
