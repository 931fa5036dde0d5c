package node_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// serveFor runs one request that is cancelled after limit.
func serveFor(t *testing.T, n *node.Node, method, path string, limit time.Duration) *httptest.ResponseRecorder {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, path, nil))
	return w
}

func TestHeadReturnsTheHeadersOfGetOnEveryRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		for _, code := range []int{http.StatusOK, http.StatusServiceUnavailable} {
			for _, path := range []string{"/livez", "/readyz", "/metrics", "/report", "/events"} {
				began := time.Now()
				head := serveFor(t, n, http.MethodHead, path, time.Minute)
				require.Less(t, time.Since(began), time.Second, path)
				get := serveFor(t, n, http.MethodGet, path, time.Second)
				require.Equal(t, code, head.Code, path)
				require.Equal(t, code, get.Code, path)
				require.Equal(t, get.Header(), head.Header(), path)
			}
			require.NoError(t, n.Close())
		}
	})
}

func TestAnIdleEventStreamSendsKeepAliveComments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := serveFor(t, nodetest.Single(t), http.MethodGet, "/events", 50*time.Second).Body.String()
		require.Contains(t, body, "event: synced\n")
		require.True(t, strings.HasSuffix(body, "\n\n"+strings.Repeat(": keep-alive\n\n", 3)), body)
	})
}

func TestAnEventStreamEndsWithItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, began := nodetest.Single(t), time.Now()
		time.AfterFunc(time.Second, func() { _ = n.Close() })
		serveFor(t, n, http.MethodGet, "/events", time.Hour)
		require.Less(t, time.Since(began), time.Minute)
	})
}
