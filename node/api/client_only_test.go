package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTheAPIOfAClientRefusesWhatNeedsAMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 2, nodetest.Configure(func(i int, cfg *node.Config) { cfg.ClientOnly = i == 1 }))
		c := mount(t, cluster.Node(1), api.Config{})
		s := c.session()
		c.ok("Lock", `{"session":%q,"name":"l"}`, s)
		c.ok("SubmitTask", submit)
		require.Contains(t, c.fails("invalid", "ReserveTask", `{"session":%q,"queue":"q"}`, s).Body.String(), "ClientOnly")
		require.Contains(t, c.fails("invalid", "RegisterService", registerDB, s).Body.String(), "ClientOnly")
	})
}
