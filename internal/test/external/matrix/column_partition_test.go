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
		c.network.Isolate(h.clientAddr())
	}
	c.work(19 * time.Second)
	// The application nodes return one by one, so that their order does not depend on retry timers.
	for _, h := range slices.Backward(hosts) {
		c.network.Rejoin(h.addr())
		c.network.Rejoin(h.gatewayAddr())
		c.network.Rejoin(h.clientAddr())
		if h == c.b {
			c.must(h.node.Ready(c.ctx()))
			c.work(5 * time.Second)
		}
	}
}
