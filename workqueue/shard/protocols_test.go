package shard_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/shard"
)

// echoLines acknowledges each line of the body as it arrives, and returns a trailer of the request.
func echoLines(w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	_ = control.EnableFullDuplex() // a failure shows as lost lines
	w.Header().Set("Protocol", r.Proto)
	w.Header().Set("Content-Type", r.Header.Get("Accept"))
	for lines := bufio.NewScanner(r.Body); control.Flush() == nil && lines.Scan(); {
		_, _ = fmt.Fprintln(w, lines.Text())
	}
	w.Header().Set(http.TrailerPrefix+"Sum", r.Trailer.Get("Sum"))
}

func protocols(http1, h2c bool) *http.Protocols {
	var p http.Protocols
	p.SetHTTP1(http1)
	p.SetUnencryptedHTTP2(h2c)
	return &p
}

// This test runs in real time, because the default transport uses sockets.
func TestForwardingStreamsBothBodiesWithTheirTrailers(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	c := nodetest.New(t, 2, nodetest.Configure(func(_ int, c *node.Config) { c.SessionTTL = time.Minute }))
	for name, tc := range map[string]struct {
		clientH2, ownerH2 bool
		middleware        func(http.Handler) http.Handler
		accept, protocol  string
	}{
		"HTTP/1":               {false, true, direct, "text/plain", "HTTP/1.1"},
		"events":               {false, true, direct, "text/event-stream", "HTTP/1.1"},
		"behind a middleware":  {false, true, opaque, "text/plain", "HTTP/1.1"},
		"HTTP/2":               {true, true, direct, "text/plain", "HTTP/2.0"},
		"an owner without h2c": {true, false, direct, "text/plain", "HTTP/1.1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner, router := httptest.NewUnstartedServer(nil), httptest.NewUnstartedServer(nil)
			start := func(i int, s *httptest.Server, h2 bool, middleware func(http.Handler) http.Handler) *shard.Group {
				g, err := shard.Open(c.Node(i), name, shard.Config{Count: 1, Addr: s.Listener.Addr().String()})
				require.NoError(t, err)
				s.Config.Protocols, s.Config.Handler = protocols(true, h2), middleware(g.Handler(pathKey, http.HandlerFunc(echoLines)))
				s.Start()
				t.Cleanup(s.Close)
				return g
			}
			g, started, result := start(0, owner, tc.ownerH2, direct), make(chan bool, 10), make(chan error)
			start(1, router, true, tc.middleware)
			go func() {
				result <- g.Run(t.Context(), func(ctx context.Context, s *shard.Shard) error { started <- true; return idle(ctx, "", s) })
			}()
			t.Cleanup(func() { assert.NoError(t, <-result) })
			<-started

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			body, send := io.Pipe()
			context.AfterFunc(ctx, func() { _ = send.Close() })
			r, err := http.NewRequestWithContext(ctx, http.MethodPost, router.URL+"/key", body)
			require.NoError(t, err)
			r.Header.Set("Accept", tc.accept)
			r.Trailer = http.Header{"Sum": {"45"}}
			client := &http.Transport{Protocols: protocols(!tc.clientH2, tc.clientH2)}
			defer client.CloseIdleConnections()
			res, err := client.RoundTrip(r)
			require.NoError(t, err)
			require.Equal(t, tc.protocol, res.Header.Get("Protocol"))
			answers := bufio.NewReader(res.Body)
			for i := range 10 {
				require.NoError(t, errOf(fmt.Fprintln(send, i)))
				line, err := answers.ReadString('\n')
				require.NoError(t, err)
				require.Equal(t, fmt.Sprint(i), strings.TrimSpace(line))
			}
			require.NoError(t, send.Close())
			require.NoError(t, errOf(io.Copy(io.Discard, answers)))
			require.Equal(t, "45", res.Trailer.Get("Sum"))
		})
	}
}
