package api_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
)

// post calls a served API on a new connection.
func post(t *testing.T, l net.Listener, method, format string, args ...any) reply {
	url, body := "http://"+l.Addr().String()+api.Path+method, strings.NewReader(fmt.Sprintf(format, args...))
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, body)
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer func() { require.NoError(t, res.Body.Close()) }()

	r := reply{ResponseRecorder: httptest.NewRecorder()}
	_, err = io.Copy(r, res.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, res.StatusCode, r.Body)
	return r
}

func TestServeReturnsToAStoppingRunOnceItsCallersHaveGivenEverythingBack(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	// Run would wait for Serve for longer than the test may take.
	cfg := node.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), LeaveTimeout: time.Hour, Logger: slog.New(slog.DiscardHandler)}
	served, mayLeave, left := make(chan error, 1), make(chan struct{}), make(chan error, 1)
	go func() {
		left <- node.Run(ctx, cfg, func(_ context.Context, n *node.Node) error {
			h, err := api.New(n, api.Config{})
			if err == nil {
				err = h.Serve(l, nil)
			}
			served <- err
			<-mayLeave
			return err
		})
	}()

	post(t, l, "OpenSession", `{"ttlMs":3600000}`) // an idle session delays nothing
	session := post(t, l, "OpenSession", `{"ttlMs":3600000}`).get("session")
	hold := post(t, l, "Lock", `{"session":%q,"name":"l"}`, session).get("hold")
	stop()
	for closing := ""; closing != "true"; {
		closing = post(t, l, "RenewSession", `{"session":%q}`, session).get("closing")
	}
	post(t, l, "Put", `{"key":"k","guard":%q}`, hold)
	require.Empty(t, served, "the function may close the listener once Serve has returned")

	post(t, l, "Unlock", `{"hold":%q}`, hold)
	require.NoError(t, <-served)
	post(t, l, "Get", `{"key":"k"}`)

	close(mayLeave)
	require.NoError(t, <-left)
	_, err = l.Accept()
	require.ErrorIs(t, err, net.ErrClosed)
}
