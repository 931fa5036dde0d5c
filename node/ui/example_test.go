package ui_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
)

// The dashboard is mounted below a path of your own server. By default it is read-only, and a visitor needs the
// link with the key, which it logs when it refuses one.
func Example() {
	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		mux := http.NewServeMux()
		mux.Handle("/clatter/", ui.Handler(n, ui.Config{}))

		server := httptest.NewServer(mux)
		defer server.Close()
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, ui.Link(server.URL+"/clatter/"), nil)
		if err != nil {
			return err
		}
		browser := server.Client()
		if browser.Jar, err = cookiejar.New(nil); err != nil { // the link leaves the key in a cookie
			return err
		}
		page, err := browser.Do(request)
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
