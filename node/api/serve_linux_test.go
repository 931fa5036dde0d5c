package api_test

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
)

func TestRequestsThatWaitForMemoryDoNotBlockTheirConnection(t *testing.T) {
	n, err := node.Start(t.Context(), node.Config{Listen: "127.0.0.1:0", InMemory: true, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	var running sync.WaitGroup
	defer running.Wait()
	defer func() { require.NoError(t, n.Close()) }()
	require.NoError(t, n.Ready(t.Context()))
	h, err := api.New(n, byHeader)
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	running.Go(func() { _ = h.Serve(l, nil) })

	r := newRemote(t.Context(), l.Addr().String(), "alice")
	defer r.h2.CloseIdleConnections()
	r.call("Get", `{"key":"k"}`) // opens the one connection
	body, reasons := fmt.Sprintf(`{"key":"k"%s}`, strings.Repeat(" ", 3<<20)), make(chan string, 4)
	for range cap(reasons) {
		running.Go(func() {
			_, reason := r.call("Get", body)
			reasons <- reason
		})
	}
	for range cap(reasons) {
		require.Equal(t, "not-found", <-reasons)
	}
}
