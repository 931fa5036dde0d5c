package nodetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// A web server that is started with the whole configuration of a worker has its certificate.
func TestAClientWithTheCertificateOfAMemberDoesNotKeepItFromRestarting(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		corp := newAuthority(t)
		var cfg node.Config
		c := nodetest.New(t, 3, nodetest.Configure(func(_ int, c *node.Config) {
			c.PeerName, c.TLS = commonName, corp.certify(t, c.Name)
			cfg = *c
		}))
		cfg.ClientOnly, cfg.Listen = true, "127.0.0.100:7946"
		client, err := node.Start(seam.With(t.Context(), seam.Env{Listen: c.Network().Listen}), cfg)
		require.NoError(t, err)
		defer func() { require.NoError(t, client.Close()) }()
		require.ErrorIs(t, client.Ready(limited(t)), node.ErrNameTaken)

		c.Crash(2)
		time.Sleep(20 * time.Second)
		c.Reconfigure(2, func(c *node.Config) { c.Listen = "127.0.0.50:7946" })
		c.Restart(2)
		put(t, c.Node(2), "k", "back")
	})
}
