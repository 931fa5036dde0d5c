package modeltest

import (
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// clients returns the number of light clients, which follow the members in the cluster. Every third seed has one.
// It rolls no dice, so that the seeds keep their plans.
func (m *model) clients() int {
	if m.seed%3 == 0 {
		return 1
	}
	return 0
}

func (m *model) configureClient(i int, c *node.Config) { c.ClientOnly = i >= m.plan.nodes }

// awaitClient returns when the client reaches the leader.
func (m *model) awaitClient() {
	if m.clients() == 0 {
		return
	}
	ctx, cancel := m.callContext()
	defer cancel()
	_, err := m.cluster.Node(m.plan.nodes).KV("").Put(ctx, "client", nil)
	require.NoError(m.t, err)
}

// submitter returns the call as the client makes it for every other task of a durable queue, and otherwise c.
func (c *call) submitter() *call {
	if c.clients() == 0 || c.queue.volatile() || len(c.works)%2 == 0 {
		return c
	}
	handle, err := workqueue.Open[int](c.cluster.Node(c.plan.nodes), c.queue.name, c.queue.config)
	require.NoError(c.t, err)
	c.logf("the client submits")
	onClient := *c
	onClient.node, onClient.handle = c.plan.nodes, handle
	return &onClient
}
