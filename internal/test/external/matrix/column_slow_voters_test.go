package matrix

import (
	"strconv"
	"time"

	"github.com/clatter-go/clatter/transport/memnet"
)

// Unlike in slow_link, the log crosses the link too, and so does the work that has piled up behind
// the bulk writes.
func init() {
	column(condition{name: "slow_voters", allVote: true, run: func(c *cell) {
		c.startAll()
		c.lead(c.core)
		c.warmUp()
		c.allow(timeouts...) // writes wait, but no lease may be lost
		c.network.SetAll(memnet.Rule{Delay: 10 * time.Millisecond, Rate: 100_000})
		ctx, value := c.core.ctx, make([]byte, 32<<10)
		c.must(together(48, func(i int) error { return errOf(c.a.node.KV("bulk/").Put(ctx, strconv.Itoa(i), value)) }))
		c.work(time.Minute)
		c.network.SetAll(fastLink)
	}})
}
