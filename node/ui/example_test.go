package ui_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
)

// The dashboard is mounted below a path of your own server. By default it is read-only, and answers only on
// localhost.
func Example() {
	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		mux := http.NewServeMux()
		mux.Handle("/clatter/", ui.Handler(n, ui.Config{}))

		server := httptest.NewServer(mux)
		defer server.Close()
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/clatter/", nil)
		if err != nil {
			return err
		}
		page, err := server.Client().Do(request)
		if err != nil {
			return err
		}
		fmt.Println(page.StatusCode, page.Header.Get("Content-Type"))
		return page.Body.Close()
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: 200 text/html; charset=utf-8
}
