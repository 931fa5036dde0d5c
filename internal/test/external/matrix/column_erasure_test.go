package matrix

import (
	"time"

	"github.com/clatter-go/clatter/node"
)

// Under the shortest limit, a round of erasure drops the history and the log every few seconds.
func init() {
	column(condition{name: "erasure", allVote: true, run: func(c *cell) {
		c.startAll()
		c.must(c.admin().SetLimit(c.ctx(), node.LimitErasureSeconds, 10))
		c.warmUp()
		c.work(12 * time.Second)
		c.lead(c.b)
		c.work(6 * time.Second)
	}})
}
