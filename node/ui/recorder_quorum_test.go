package ui

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestANodeWithoutMonitorShowsTheQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := nodetest.New(t, 2, nodetest.Configure(func(_ int, c *node.Config) {
			c.Expect, c.FoundAlone, c.Authorize = 1, true, node.Policy{{Nodes: []string{"n0"}, Vote: true}}
		}))
		c := newClient(t, cluster.Node(1), Config{})
		time.Sleep(time.Second)
		require.True(t, read[statusView](c, "status").Quorum)
		cluster.Crash(0)
		time.Sleep(10 * time.Second)
		require.False(t, read[statusView](c, "status").Quorum)
	})
}
