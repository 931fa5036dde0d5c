package dns_test

import (
	"context"
	"fmt"
	"log"
	"net"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/service/dns"
)

// An ordinary resolver finds a registered service.
func Example() {
	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		catalog := service.Open(n, service.Config{})
		defer func() { _ = catalog.Close() }()
		if _, err := catalog.Register(ctx, service.Instance{Name: "orders", Addr: "192.0.2.1:8080"}); err != nil {
			return err
		}
		udp, tcp, err := dns.Listen(ctx, "127.0.0.1:0")
		if err != nil {
			return err
		}
		go func() { log.Println("DNS stopped:", dns.Serve(ctx, catalog, udp, tcp)) }()

		resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, tcp.Addr().String())
		}}
		addrs, err := resolver.LookupIP(ctx, "ip4", "orders.service.clatter.")
		if err != nil {
			return err
		}
		fmt.Println(addrs)
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: [192.0.2.1]
}
