package shard_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/clatter-go/clatter/workqueue/shard"
)

// web connects HTTP servers and clients by pipes, which work in fake time.
type web struct {
	*http.Transport

	mu      sync.Mutex
	servers map[string]*pipeServer
}

func newWeb(t *testing.T) *web {
	w := &web{servers: map[string]*pipeServer{}}
	w.Transport = &http.Transport{DialContext: w.dial}
	t.Cleanup(func() {
		for _, s := range w.servers {
			s.crash()
		}
		w.CloseIdleConnections()
		<-time.After(time.Second) // net/http lingers before it closes a connection
	})
	return w
}

func webAddr(node int) string { return fmt.Sprintf("n%d.invalid:80", node) }

// listen replaces the server of a node.
func (w *web) listen(node int, h http.Handler) {
	w.crash(node)
	s := &pipeServer{incoming: make(chan net.Conn), server: http.Server{Handler: h, ErrorLog: log.New(io.Discard, "", 0)}}
	s.life, s.crash = context.WithCancel(context.Background())
	go func() { _ = s.server.Serve(s) }()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.servers[webAddr(node)] = s
}

// crash closes the listener and all connections of a node.
func (w *web) crash(node int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s := w.servers[webAddr(node)]; s != nil {
		s.crash()
	}
}

func (w *web) dial(_ context.Context, _, addr string) (net.Conn, error) {
	w.mu.Lock()
	s := w.servers[addr]
	w.mu.Unlock()
	if s != nil {
		client, server := net.Pipe()
		context.AfterFunc(s.life, func() { _ = server.Close() })
		select {
		case s.incoming <- server:
			return client, nil
		case <-s.life.Done():
		}
	}
	return nil, &net.OpError{Op: "dial", Err: net.ErrClosed}
}

// get sends a request to a node, and reads the whole response. It uses a new connection, on which
// net/http does not repeat a request.
func (w *web) get(ctx context.Context, node int, path string) (status int, body string, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+webAddr(node)+path, nil)
	if err != nil {
		return 0, "", err
	}
	res, err := (&http.Transport{DialContext: w.dial, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = res.Body.Close() }()
	data, err := io.ReadAll(res.Body)
	return res.StatusCode, string(data), err
}

type pipeServer struct {
	server   http.Server
	incoming chan net.Conn
	life     context.Context
	crash    context.CancelFunc
}

func (s *pipeServer) Addr() net.Addr { return &net.TCPAddr{} }
func (s *pipeServer) Close() error   { return nil }
func (s *pipeServer) Accept() (net.Conn, error) {
	select {
	case c := <-s.incoming:
		return c, nil
	case <-s.life.Done():
		return nil, net.ErrClosed
	}
}

func pathKey(r *http.Request) string { return r.URL.Path[1:] }

// opaque hides the deadlines of a connection, as a middleware without an Unwrap method does.
func opaque(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(struct {
			http.ResponseWriter
			http.Flusher
			http.Hijacker
		}{w, w.(http.Flusher), w.(http.Hijacker)}, r)
	})
}

func direct(next http.Handler) http.Handler { return next }

// serve runs the group and an HTTP server on n0, and then on n1.
func (f *fleet) serve(middleware func(http.Handler) http.Handler, next http.HandlerFunc) *web {
	w := newWeb(f.T)
	for i := range 2 {
		f.cfg.Addr, f.cfg.Transport = webAddr(i), w
		f.start(i)
		w.listen(i, middleware(f.groups[i].Handler(pathKey, next)))
	}
	return w
}

var oneShard = shard.Config{Count: 1}
