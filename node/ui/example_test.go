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

// The dashboard is mounted below a path of your own server. By default it is read-only.
func Example() {
	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		mux := http.NewServeMux()
		mux.Handle("/clatter/", ui.Handler(n, ui.Config{})) // put your authentication in front

		page := httptest.NewRecorder()
		mux.ServeHTTP(page, httptest.NewRequestWithContext(ctx, http.MethodGet, "/clatter/", nil))
		fmt.Println(page.Code, page.Header().Get("Content-Type"))
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: 200 text/html; charset=utf-8
}
