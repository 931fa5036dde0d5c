package api

import (
	"crypto/tls"
	"log"
	"log/slog"
	"net"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
)

func TestRefusedHandshakesAreCountedAndTCPProbesAreNot(t *testing.T) {
	t.Parallel()
	var logged logtest.Buffer
	h := &Handler{log: slog.New(slog.NewTextHandler(&logged, nil))}
	server := httptest.NewUnstartedServer(h)
	server.TLS, server.Config.ErrorLog = &tls.Config{ClientAuth: tls.RequireAnyClientCert}, log.New(serverLog{h}, "", 0)
	server.StartTLS()
	probe, err := net.Dial("tcp", server.Listener.Addr().String())
	require.NoError(t, err)
	require.NoError(t, probe.Close())
	_, err = server.Client().Get(server.URL)
	require.Error(t, err)
	server.Close() // it waits for both connections
	require.EqualValues(t, 1, h.problems.seen[unauthenticated].total)
	require.Equal(t, 1, logged.Count("handshake"), logged.String())
}
