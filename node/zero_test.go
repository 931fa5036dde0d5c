package node_test

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

// A program's unit test may pass a zero Node to the function that serves its routes.
func TestAZeroNodeServesHTTPUntilItsContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	server := &http.Server{Addr: "127.0.0.1:0", BaseContext: func(net.Listener) context.Context {
		cancel()
		return t.Context()
	}}
	require.NoError(t, new(node.Node).ListenAndServe(ctx, server))
}
