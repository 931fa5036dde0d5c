package site_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTheCallersGatewayAppliesItsPolicy(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		restricted := nodetest.Configure(func(_ int, c *node.Config) {
			c.Expect, c.FoundAlone = 1, true
			c.Authorize = node.Policy{
				{Nodes: []string{"n0"}, Vote: true},
				{Nodes: []string{"n1"}, Write: []string{"shared/"}, Sites: []string{"nyc"}},
				{Nodes: []string{"n1"}, Write: []string{"local/"}},
			}
		})
		fra := f.Add("fra", 2, 1, sitetest.Everything, restricted)
		f.Add("nyc", 2, 1, sitetest.Everything, restricted)
		f.Settle()
		ctx, nyc := within(t, time.Minute), fra.Sites(1).At("nyc")

		require.NoError(t, must(nyc.Mutex("shared/m").Lock(ctx))(t).Unlock(ctx))
		var denied *consensus.DeniedError
		require.ErrorAs(t, errOf(nyc.KV("").Put(ctx, "local/k", nil)), &denied)
		require.Equal(t, []string{"n1", "local/k", "nyc"}, []string{denied.Node, denied.Name, denied.Site})
		require.NoError(t, errOf(fra.Sites(0).At("nyc").KV("").Put(ctx, "local/k", nil)))
	})
}
