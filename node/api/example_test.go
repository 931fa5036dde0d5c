package api_test

import (
	"context"
	"fmt"
	"log"
	"net/http/httptest"
	"strings"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
)

// A program in any language adds to a counter with an HTTP request, and Go code sees the result.
func Example() {
	err := node.Run(context.Background(), node.Config{InMemory: true}, func(ctx context.Context, n *node.Node) error {
		handler, err := api.New(n, api.Config{})
		if err != nil {
			return err
		}
		server := httptest.NewServer(handler) // in a program, handler.Serve also serves gRPC
		defer server.Close()

		resp, err := server.Client().Post(server.URL+api.Path+"AddCounter", "application/json", strings.NewReader(`{"name": "visits", "delta": 3}`))
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		visits, err := n.Counter("visits").Get(ctx)
		if err != nil {
			return err
		}
		fmt.Println(resp.Status, visits)
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: 200 OK 3
}
