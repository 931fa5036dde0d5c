package node_test

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// A browser, a probe and Prometheus ask over a real connection, below a path of the host's.
func TestANodeTellsOfItselfOverHTTP(t *testing.T) {
	n, err := node.Start(t.Context(), node.Config{Name: "alice"})
	require.NoError(t, err)
	defer n.Close()
	mux := http.NewServeMux()
	mux.Handle("/clatter/", http.StripPrefix("/clatter", n.Handler()))
	server := httptest.NewServer(mux)
	defer server.Close()
	require.NoError(t, n.Ready(t.Context()))

	code, body := get(t, server.URL+"/clatter/livez")
	require.Equal(t, http.StatusOK, code, body)
	code, body = get(t, server.URL+"/clatter/readyz")
	require.Equal(t, http.StatusOK, code, body)

	code, body = get(t, server.URL+"/clatter/metrics")
	require.Equal(t, http.StatusOK, code, body)
	require.Contains(t, body, "\nclatter_raft_leads 1\n")
	require.Contains(t, body, "\nclatter_members{state=\"alive\"} 1\n")

	_, body = get(t, server.URL+"/clatter/report")
	var r node.Report
	require.NoError(t, json.Unmarshal([]byte(body), &r))
	require.Equal(t, "alice", r.Raft.Leader)
	require.NotNil(t, r.State)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/clatter/events", nil)
	require.NoError(t, err)
	res, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer res.Body.Close()
	var lines []string
	for in := bufio.NewScanner(res.Body); in.Scan() && in.Text() != "event: synced"; {
		lines = append(lines, in.Text())
	}
	require.Equal(t, "event: joined", lines[0])
	require.True(t, strings.HasPrefix(lines[1], `data: {"name":"alice"`), lines[1])

	require.NoError(t, n.Close())
	for _, path := range []string{"livez", "readyz", "metrics", "report"} {
		code, body = get(t, server.URL+"/clatter/"+path)
		require.Equal(t, http.StatusServiceUnavailable, code, body)
	}
}

func get(t *testing.T, url string) (int, string) {
	t.Helper()
	res, err := http.Get(url)
	require.NoError(t, err)
	defer res.Body.Close()
	var body strings.Builder
	_, err = bufio.NewReader(res.Body).WriteTo(&body)
	require.NoError(t, err)
	return res.StatusCode, body.String()
}

// unread is the answer to a page that reads nothing. Its buffers are full.
type unread struct {
	http.ResponseWriter
	until time.Time
}

func (u *unread) SetWriteDeadline(t time.Time) error { u.until = t; return nil }

func (u *unread) Write([]byte) (int, error) {
	if u.until.IsZero() {
		u.until = time.Now().Add(time.Hour) // for ever
	}
	time.Sleep(time.Until(u.until))
	return 0, os.ErrDeadlineExceeded
}

func TestAPageThatReadsNoEventsIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := nodetest.Single(t).Handler()
		began := time.Now()
		h.ServeHTTP(&unread{ResponseWriter: httptest.NewRecorder()}, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/events", nil))
		require.Less(t, time.Since(began), 2*time.Minute)
	})
}
