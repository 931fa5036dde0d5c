package matrix

import (
	"slices"
	"time"
)

// clockStep is below the default retentions of one hour, so results must survive it.
const clockStep = 20 * time.Minute

// A bubble has one clock for both wall time and timers, so it is stepped while all nodes are down.
func init() {
	column(condition{name: "clock_forward", run: func(c *cell) {
		workAndClose(c)
		c.work(clockStep)
		c.startAll()
	}})
	column(condition{
		name: "clock_back",
		earlier: func(c *cell) {
			c.work(clockStep)
			workAndClose(c)
		},
		run: (*cell).startAll,
	})
}

func workAndClose(c *cell) {
	c.startAll()
	c.warmUp()
	c.allow(slices.Concat(timeouts, lostLeases)...)
	c.closeAll()
}
