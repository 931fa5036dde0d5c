package certmagicclatter_test

import (
	"context"
	"fmt"
	"log"

	"github.com/caddyserver/certmagic"

	"github.com/clatter-go/clatter/consensus/certmagicclatter"
	"github.com/clatter-go/clatter/node"
)

// Nodes that use the same directory name share their certificates.
func Example() {
	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		// Pass this to certmagic.New, or set certmagic.Default.Storage.
		cfg := certmagic.Config{Storage: certmagicclatter.New(n, "certmagic")}

		// CertMagic does this when it has obtained a certificate.
		if err := cfg.Storage.Store(ctx, certmagic.StorageKeys.SiteCert("ca", "example.com"), []byte("PEM")); err != nil {
			return err
		}
		sites, err := cfg.Storage.List(ctx, certmagic.StorageKeys.CertsPrefix("ca"), false)
		if err != nil {
			return err
		}
		fmt.Println(sites)
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: [certificates/ca/example.com]
}
