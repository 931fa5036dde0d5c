package sim

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
)

// bulkLocks is several times the smallest cleanup batches.
const bulkLocks = 6

// bulk acquires many locks and then ends them together, which leaves a backlog if the cleanup batch is
// small (protocol 37). They reach their maximum hold time, or the session is closed or resumed.
func (c *client) bulk() {
	id := c.session.id
	c.acquireBulk(c.longest())
	c.wait(c.w.between(5*millisecond, 60*millisecond), func() {
		if c.session.id != id || !c.valid() || c.session.second || c.w.calm {
			return
		}
		if e := c.session.estate(); e.secret != nil {
			c.opening = true
			c.suspend(func() { c.takeOver(e, func() { c.acquireBulk(0); c.reclaim() }) })
		} else if c.w.chance(2) {
			c.close()
		}
	})
}

func (c *client) acquireBulk(maxHold uint64) {
	for i := range bulkLocks {
		c.enter(&command.Acquire{Space: command.SpaceLock, Name: fmt.Sprint("b", i), Try: c.w.chance(2), MaxHold: maxHold})
	}
}
