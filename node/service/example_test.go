package service_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
)

// A server registers itself, and an HTTP client on any node calls it by name.
func Example() {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		fmt.Println("serving", r.URL.Path)
	}))
	defer server.Close()

	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		catalog := service.Open(n, service.Config{})
		defer func() { _ = catalog.Close() }()
		// Health checks, such as service.HTTP(url), are further arguments.
		if _, err := catalog.Register(ctx, service.Instance{Name: "orders", Addr: server.Listener.Addr().String()}); err != nil {
			return err
		}

		client := &http.Client{Transport: catalog.Transport(nil)}
		resp, err := client.Get("http://orders.service.clatter/orders/7")
		if err != nil {
			return err
		}
		fmt.Println(resp.Status)
		return resp.Body.Close()
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// serving /orders/7
	// 200 OK
}

// Pick chooses an instance for any protocol.
func ExampleCatalog_Pick() {
	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		catalog := service.Open(n, service.Config{})
		defer func() { _ = catalog.Close() }()
		if _, err := catalog.Register(ctx, service.Instance{Name: "cache", Addr: "192.0.2.1:6379"}); err != nil {
			return err
		}

		instance, done, err := catalog.Pick(ctx, "cache")
		if err != nil {
			return err
		}
		fmt.Println(instance.Addr)
		done(nil) // or the call's error, to avoid this instance for a while
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: 192.0.2.1:6379
}
