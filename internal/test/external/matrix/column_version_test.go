package matrix

import (
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

func init() {
	column(condition{name: "previous_version", run: func(c *cell) { startAtVersion(c, version.Oldest) }})
	column(condition{name: "upgrade", run: func(c *cell) {
		startAtVersion(c, version.Oldest)
		for _, h := range c.home() {
			h.level = version.Newest
			c.restart(h)
		}
		c.work(0)
		c.must(c.admin().Finalize(c.ctx()))
		c.work(0)
		requireVersion(c, version.Newest)
	}})
}

func startAtVersion(c *cell, v int) {
	for _, h := range c.home() {
		h.level = v
	}
	c.startAll()
	c.warmUp()
	requireVersion(c, v)
}

func requireVersion(c *cell, v int) {
	status, err := c.core.node.Status(c.ctx())
	c.must(err)
	require.Equal(c.t, v, status.ClusterVersion)
}
