package matrix

import (
	"strconv"
	"time"

	"github.com/clatter-go/clatter/transport/memnet"
)

func init() {
	column(condition{name: "slow_link", run: func(c *cell) {
		c.startAll()
		c.warmUp()
		c.allow(timeouts...) // writes wait, but no lease may be lost
		c.network.SetAll(memnet.Rule{Delay: 10 * time.Millisecond, Rate: 100_000})
		// The writes take longer than a session lasts, and each far less than half of that.
		ctx, value := c.ctx(), make([]byte, 32<<10)
		c.must(together(48, func(i int) error { return errOf(c.a.node.KV("bulk/").Put(ctx, strconv.Itoa(i), value)) }))
		c.network.SetAll(fastLink)
	}})
}
