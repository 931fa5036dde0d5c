package shard_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/shard"
)

// servers delivers requests by port, and marks each hop.
type servers map[string]http.Handler

func (s servers) RoundTrip(r *http.Request) (*http.Response, error) {
	<-time.After(5 * time.Millisecond)
	if s[r.URL.Port()] == nil || r.URL.Hostname() == "" {
		return nil, io.ErrUnexpectedEOF
	}
	w, in := httptest.NewRecorder(), httptest.NewRequest(r.Method, r.URL.RequestURI(), r.Body)
	in.Header = r.Header.Clone()
	in.Header.Add("Hop", "1")
	s[r.URL.Port()].ServeHTTP(w, in)
	return w.Result(), nil
}

func TestRequestsReachTheOwnerInOneHopAlsoDuringMoves(t *testing.T) {
	network := servers{}
	inFleet(t, 3, shard.Config{Named: true, Transport: network}, func(f *fleet) {
		for i := range 3 {
			f.cfg.Addr = fmt.Sprint(":800", i)
			f.run(f.Context(), i)
			serve := func(w http.ResponseWriter, r *http.Request) {
				<-time.After(30 * time.Millisecond)
				assert.NoError(f, r.Context().Err())
				assert.LessOrEqual(f, len(r.Header["Hop"]), 1)
				assert.Equal(f, fmt.Sprint("n", i), f.placement()[shard.FromContext(r.Context()).Name()])
				_, _ = io.Copy(w, r.Body)
			}
			network[f.cfg.Addr[1:]] = http.StripPrefix("/t/", f.groups[i].Handler(func(r *http.Request) string { return r.URL.Path }, http.HandlerFunc(serve)))
		}
		post := func(i int, key, forwarded string) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/t/"+key, strings.NewReader("body"))
			r.Header.Set("Clatter-Shard-Forwarded", forwarded)
			network[fmt.Sprint("800", i)].ServeHTTP(w, r)
			return w
		}
		require.NoError(f, f.groups[0].Add(f.Context(), "acme"))
		pass(time.Second)
		var requests sync.WaitGroup
		for i := range 300 {
			requests.Go(func() { assert.Equal(f, "body", post(i%3, "acme", "").Body.String()) })
			if pass(3 * time.Millisecond); i%100 == 10 {
				require.NoError(f, f.groups[0].Move(f.Context(), "acme", fmt.Sprint("n", (i/100+1)%3)))
			}
		}
		requests.Wait()
		require.Equal(f, 4, f.started()["acme"])

		require.Equal(f, http.StatusBadRequest, post(1, "", "").Code)
		require.Equal(f, http.StatusNotFound, post(1, "other", "").Code)
		require.Equal(f, http.StatusServiceUnavailable, post(1, "acme", "1").Code)
		delete(network, "8000")
		require.Equal(f, http.StatusBadGateway, post(1, "acme", "").Code)
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// statusOf returns the status of a request whose key is its path.
func statusOf(ctx context.Context, g *shard.Group, path string, next http.HandlerFunc) int {
	w := httptest.NewRecorder()
	g.Handler(func(r *http.Request) string { return r.URL.Path }, next).ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", path, nil))
	return w.Code
}

func TestARequestToASilentOwnerEndsWithItsLease(t *testing.T) {
	silent := roundTripper(func(r *http.Request) (*http.Response, error) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	})
	inFleet(t, 3, shard.Config{Count: 1, Addr: ":8000", TTL: 4 * time.Second, Transport: silent}, func(f *fleet) {
		f.start(2)
		g, status := f.open(0, f.cfg), make(chan int, 1)
		f.runs.Go(func() { status <- statusOf(f.Context(), g, "/", http.NotFound) })
		pass(10 * time.Second)
		require.Empty(f, status, "a live owner may take its time")
		require.NoError(f, f.Node(2).Close())
		pass(20 * time.Second)
		require.Len(f, status, 1)
		require.Equal(f, http.StatusBadGateway, <-status)
	})
}

func TestARequestThatWasNeverSentIsSafeToRepeat(t *testing.T) {
	refusing := roundTripper(func(r *http.Request) (*http.Response, error) {
		if trace := httptrace.ContextClientTrace(r.Context()); r.URL.Path == "/redialed" {
			trace.GotConn(httptrace.GotConnInfo{Reused: true})
		}
		return nil, &net.OpError{Op: "dial", Err: io.EOF}
	})
	inFleet(t, 2, shard.Config{Count: 1, Addr: ":8000", Transport: refusing}, func(f *fleet) {
		f.start(1)
		g := f.open(0, f.cfg)
		require.Equal(f, http.StatusServiceUnavailable, statusOf(f.Context(), g, "/", http.NotFound))
		require.Equal(f, http.StatusBadGateway, statusOf(f.Context(), g, "/redialed", http.NotFound))
	})
}

func TestAResizeLetsRunningRequestsFinish(t *testing.T) {
	inFleet(t, 1, shard.Config{Count: 2}, func(f *fleet) {
		f.start(0)
		for _, count := range []int{8, 1} {
			require.Equal(f, http.StatusOK, statusOf(f.Context(), f.groups[0], "/", func(_ http.ResponseWriter, r *http.Request) {
				assert.NoError(f, f.groups[0].Resize(f.Context(), count))
				pass(500 * time.Millisecond)
				assert.NoError(f, r.Context().Err())
			}))
			pass(time.Second)
			f.requireCounts(count)
		}
	})
}
