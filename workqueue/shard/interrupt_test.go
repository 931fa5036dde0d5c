package shard_test

import (
	"io"
	"net/http"
	"net/http/httptrace"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/shard"
)

// forEachRoute runs a test against n0, which owns the shard, and n1, which forwards, with and without
// a middleware that hides the connection.
func forEachRoute(t *testing.T, next http.HandlerFunc, test func(f *fleet, w *web, node int)) {
	for name, middleware := range map[string]func(http.Handler) http.Handler{"direct": direct, "opaque": opaque} {
		for node, route := range []string{"owner", "forwarded"} {
			t.Run(name+"/"+route, func(t *testing.T) {
				inFleet(t, 2, oneShard, func(f *fleet) { test(f, f.serve(middleware, next), node) })
			})
		}
	}
}

// stallable serves requests that block for as long as their client does.
func stallable(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/upload":
		_, _ = io.Copy(io.Discard, r.Body)
	case "/close":
		_ = r.Body.Close()
	case "/download":
		for err := error(nil); err == nil; {
			_, err = w.Write(make([]byte, 8<<10))
		}
	case "/upgrade":
		if conn, _, err := w.(http.Hijacker).Hijack(); err == nil {
			_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
			_, _ = io.Copy(conn, conn)
			_ = conn.Close()
		}
	}
}

// stalledRequests are the beginnings of requests to stallable, after which their clients do nothing.
var stalledRequests = []string{
	"POST /upload HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\npart",
	"POST /close HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\npart",
	"POST /download HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\npart",
	"GET /download HTTP/1.1\r\nHost: a\r\n\r\n",
	"GET /upgrade HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n",
}

func TestStalledClientsDoNotHoldUpAMove(t *testing.T) {
	forEachRoute(t, stallable, func(f *fleet, w *web, node int) {
		for _, request := range stalledRequests {
			conn, err := w.dial(f.Context(), "", webAddr(node))
			require.NoError(f, err)
			require.NoError(f, errOf(io.WriteString(conn, request)))
		}
		pass(100 * time.Millisecond)
		require.NoError(f, f.groups[0].Move(f.Context(), "0", "n1"))
		pass(4500 * time.Millisecond)
		f.requireCounts(0, 1)
	})
}

func TestAnInterruptedRequestIsAnsweredWholeOrFailsVisibly(t *testing.T) {
	next := func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/sized":
			w.Header().Set("Content-Length", "4")
			fallthrough
		case "/buffered", "/flushed":
			_, _ = io.WriteString(w, "rows")
		}
		if r.URL.Path == "/flushed" {
			w.(http.Flusher).Flush()
		}
		<-r.Context().Done()
		switch r.URL.Path {
		case "/late":
			_, _ = io.WriteString(w, "[]")
		case "/slow":
			<-time.After(time.Second)
		case "/refused":
			w.WriteHeader(http.StatusConflict)
		}
	}
	const failed = 0 // by status 502 or a broken connection
	want := map[string]int{"/empty": 502, "/late": 502, "/slow": 502, "/buffered": failed, "/flushed": failed, "/sized": 200, "/refused": 409}
	forEachRoute(t, next, func(f *fleet, w *web, node int) {
		done := make(chan bool, len(want))
		for path, status := range want {
			f.runs.Go(func() {
				got, _, err := w.get(f.Context(), node, path)
				if status == failed {
					assert.True(f, err != nil || got == 502, "%s got %d", path, got)
				} else if assert.NoError(f, err, path) {
					assert.Equal(f, status, got, path)
				}
				done <- true
			})
		}
		pass(100 * time.Millisecond)
		require.NoError(f, f.groups[0].Move(f.Context(), "0", "n1"))
		pass(33 * time.Second)
		require.Len(f, done, len(want))
	})
}

func TestAHijackedConnectionEndsWithTheOwnershipAlthoughItsHandlerHasReturned(t *testing.T) {
	inFleet(t, 2, oneShard, func(f *fleet) {
		w := f.serve(direct, func(w http.ResponseWriter, _ *http.Request) { _, _, _ = w.(http.Hijacker).Hijack() })
		conn, err := w.dial(f.Context(), "", webAddr(0))
		require.NoError(f, err)
		require.NoError(f, errOf(io.WriteString(conn, "GET /key HTTP/1.1\r\nHost: a\r\n\r\n")))
		pass(time.Second)
		require.NoError(f, f.groups[0].Move(f.Context(), "0", "n1"))
		require.NoError(f, conn.SetReadDeadline(time.Now().Add(2*time.Second)))
		require.ErrorIs(f, errOf(conn.Read(make([]byte, 1))), io.EOF)
	})
}

func TestAResponseThatBreaksOffFailsBehindAMiddlewareThatRecovers(t *testing.T) {
	recovering := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			defer func() { _ = recover() }()
			next.ServeHTTP(w, r)
		})
	}
	inFleet(t, 2, oneShard, func(f *fleet) {
		w := f.serve(recovering, func(w http.ResponseWriter, r *http.Request) {
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		})
		time.AfterFunc(time.Second, func() { w.crash(0) })
		_, _, err := w.get(f.Context(), 1, "/key")
		require.Error(f, err)
	})
}

func TestARequestThatTheTransportRepeatsDoesNotPassForUnhandled(t *testing.T) {
	repeating := roundTripper(func(r *http.Request) (*http.Response, error) {
		for range 2 {
			httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
		}
		return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: http.NoBody}, nil
	})
	inFleet(t, 2, shard.Config{Count: 1, Addr: ":8000", Transport: repeating}, func(f *fleet) {
		f.start(1)
		require.Equal(f, http.StatusBadGateway, statusOf(f.Context(), f.open(0, f.cfg), "/", nil))
	})
}
