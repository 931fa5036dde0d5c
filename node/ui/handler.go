package ui

import (
	"encoding/json"
	"net/http"

	"github.com/clatter-go/clatter/node"
)

// Handler returns the dashboard of n. It works below any path that ends in a slash, with or
// without [http.StripPrefix]. No response stays open, so it does not delay [http.Server.Shutdown].
func Handler(n *node.Node, cfg Config) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, _ := n.Status(r.Context())
		_ = json.NewEncoder(w).Encode(status)
	})
}
