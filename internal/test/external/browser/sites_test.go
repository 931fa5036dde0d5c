package browser

import (
	"context"
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
)

func sites(t *testing.T, b *tab, nodes []*node.Node) {
	b.open("sites")
	b.see(".empty", "This cluster has no gateway.")

	far, secret := startCluster(t, 1)[0], rand.Text()
	_, err := far.KV("config/").Put(t.Context(), "colour", []byte("green"))
	require.NoError(t, err)
	background(t, func(ctx context.Context) error {
		return site.Serve(ctx, far, site.Config{Site: "nyc", Secret: secret, Export: site.Export{Read: []string{"config/"}}})
	})
	catalog := service.Open(far, service.Config{Logger: quiet})
	var gateways []service.Instance
	eventually(t, func() bool { gateways, _ = catalog.Lookup(t.Context(), site.GatewayService); return len(gateways) > 0 })
	for _, n := range nodes[1:] {
		background(t, func(ctx context.Context) error {
			return site.Serve(ctx, n, site.Config{Site: "fra", Secret: secret, Join: []string{gateways[0].WANAddr}})
		})
	}
	background(t, func(ctx context.Context) error {
		return site.Open(nodes[1]).At("nyc").Mirror(ctx, "config/", hostile+"/")
	})

	b.see("tbody tr", "frathis siten1 n2")
	b.see("tbody tr", "nycreachablen0")
	b.see("tbody tr", hostile+"/nycconfig/current")
	b.inspected("sites")
	require.NoError(t, far.Close())
	b.see("tbody tr", "nycunreachable")
	b.click("td a", hostile)
	b.see(".tree", "colour")
}
