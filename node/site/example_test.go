package site_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
)

// A node in the site fra takes a lock that the site nyc decides. Each site is a cluster of one.
func Example() {
	secret := rand.Text() // shared by all gateways
	nyc, err := node.Start(context.Background(), node.Config{Name: "a"})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = nyc.Close() }()

	err = node.Run(context.Background(), node.Config{Name: "b"}, func(ctx context.Context, fra *node.Node) error {
		serve := func(n *node.Node, cfg site.Config) { log.Println("gateway stopped:", site.Serve(ctx, n, cfg)) }
		go serve(nyc, site.Config{Site: "nyc", Secret: secret, Export: site.Export{Write: []string{"shared/"}}})

		// A real gateway has a fixed Listen address. This one registers the free port that it got.
		catalog := service.Open(nyc, service.Config{})
		defer func() { _ = catalog.Close() }()
		for gateways, err := range catalog.Watch(ctx, site.GatewayService) {
			if err != nil {
				return err
			}
			if len(gateways) > 0 {
				go serve(fra, site.Config{Site: "fra", Secret: secret, Join: []string{gateways[0].WANAddr}})
				break
			}
		}

		sites := site.Open(fra)
		defer func() { _ = sites.Close() }()
		return sites.At("nyc").Mutex("shared/deploy").Do(ctx, func(_ context.Context, h *lock.Hold) error {
			fmt.Println("holding nyc's lock:", h.Valid())
			return nil
		})
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: holding nyc's lock: true
}
