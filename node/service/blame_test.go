package service_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

// web is a set of in-memory HTTP servers, by address. Other addresses refuse connections.
type web map[string]*pipeListener

type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }
func (l *pipeListener) Close() error   { l.once.Do(func() { close(l.closed) }); return nil }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// serve starts a server. With a nil handler, dials get no answer.
func (w web) serve(t *testing.T, addr string, h http.HandlerFunc) {
	l, s := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}, &http.Server{Handler: h}
	if w[addr] = l; h != nil {
		go func() { _ = s.Serve(l) }() // it ends with Close
	}
	t.Cleanup(func() { _, _ = s.Close(), l.Close() })
}

func (w web) client(t *testing.T, c *service.Catalog) *http.Client {
	return clientOf(t, c, &http.Transport{DialContext: func(_ context.Context, _, addr string) (net.Conn, error) {
		if l := w[addr]; l != nil {
			near, far := net.Pipe()
			select {
			case l.conns <- far:
				return near, nil
			case <-l.closed:
			}
		}
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}})
}

// call posts to the service orders with a deadline of a second, and reads the answer.
func call(client *http.Client, change func(*http.Request)) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://orders.service.clatter/", nil)
	if err != nil {
		return "", err
	}
	if change != nil {
		change(req)
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }() // it has been read
	text, err := io.ReadAll(resp.Body)
	return string(text), err
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

type slowReader struct{}

func (slowReader) Read([]byte) (int, error) { time.Sleep(300 * time.Millisecond); return 1, nil }

func TestOnlyAnInstancesOwnFaultsCauseFailover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, far := web{}, open(t, nodetest.Single(t))
		home := openWith(t, nodetest.Single(t), service.Config{Failover: slices.Values([]*service.Catalog{far})})
		register(t, home, "home:1")
		register(t, far, "far:1")
		w.serve(t, "home:1", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/stream" {
				w.(http.Flusher).Flush()
			}
			if _, err := io.Copy(io.Discard, r.Body); err != nil || r.URL.Path != "/" {
				hang(w, r)
			}
		})
		client := w.client(t, home)
		next := func() map[string]int { return picks(t, home, 1, func(string) error { return context.Canceled }) }
		expired, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		for name, fault := range map[string]func(*http.Request){
			"broken body":  func(r *http.Request) { r.Body = io.NopCloser(iotest.ErrReader(syscall.ECONNRESET)) },
			"slow body":    func(r *http.Request) { r.Body = io.NopCloser(slowReader{}) },
			"short body":   func(r *http.Request) { r.Body, r.ContentLength = io.NopCloser(strings.NewReader("x")), 2 },
			"missing body": func(r *http.Request) { r.ContentLength = 2 },
			"header":       func(r *http.Request) { r.Header.Set("Name", "\n") },
			"query":        func(r *http.Request) { r.URL.RawQuery = "\n" },
			"stream":       func(r *http.Request) { r.URL.Path = "/stream" },
			"scheme":       func(r *http.Request) { r.URL.Scheme = "ftp" },
			"expired":      func(r *http.Request) { *r = *r.WithContext(expired) },
		} {
			for range 2 {
				_, err := call(client, fault)
				require.Error(t, err, name)
				require.Contains(t, next(), "home:1", name)
				time.Sleep(time.Second)
			}
		}
		picks(t, home, 1, succeed)
		for _, want := range []string{"home:1", "far:1"} {
			_, err := call(client, func(r *http.Request) { r.URL.Path = "/hang" })
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.Contains(t, next(), want, "only the second timeout moves calls away")
		}
	})
}

func TestAnInstanceThatHangsIsAvoided(t *testing.T) {
	t.Parallel()
	for name, h := range map[string]http.HandlerFunc{
		"dial": nil, "header": hang,
		"body": func(w http.ResponseWriter, r *http.Request) { w.(http.Flusher).Flush(); hang(w, r) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w, c := web{}, open(t, nodetest.Single(t))
			w.serve(t, "good:1", echo)
			w.serve(t, "bad:1", h)
			register(t, c, "good:1")
			register(t, c, "bad:1")
			client, failed := w.client(t, c), 0
			for range 100 {
				if _, err := call(client, nil); err != nil {
					failed++
				}
			}
			require.Equal(t, 1, failed, name)
		})
	}
}

type countedBody struct {
	io.Reader
	closes atomic.Int32
}

func (b *countedBody) Close() error { b.closes.Add(1); return nil }

func TestAStreamedBodyMovesOnAfterAFailedDialAndIsClosedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, c := web{}, open(t, nodetest.Single(t))
		w.serve(t, "good:1", echo)
		registerAs(t, c, service.Instance{Name: "orders", Addr: "bad:1", Weight: service.MaxWeight})
		good := register(t, c, "good:1")
		for _, want := range []string{"orders.service.clatter body <nil>", "refused"} {
			body := &countedBody{Reader: strings.NewReader("body")}
			require.Contains(t, fmt.Sprint(call(w.client(t, c), func(r *http.Request) { r.Body = body })), want)
			synctest.Wait()
			require.EqualValues(t, 1, body.closes.Load())
			require.NoError(t, good.Close(t.Context()))
		}
	})
}

func TestARequestOnAReusedConnectionReachesOneInstance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, c := web{}, open(t, nodetest.Single(t))
		w.serve(t, "second:1", echo)
		w.serve(t, "first:1", func(_ http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Idempotency-Key") != "" {
				_ = w["first:1"].Close()
				register(t, c, "second:1")
				panic(http.ErrAbortHandler)
			}
		})
		register(t, c, "first:1")
		client := w.client(t, c)
		_, err := call(client, nil)
		require.NoError(t, err)
		synctest.Wait()
		_, err = call(client, func(r *http.Request) { r.Header.Set("Idempotency-Key", "k") })
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}

func TestAPlainTransportSpeaksHTTP2(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Proto) }))
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	c, plain := open(t, nodetest.Single(t)), &http.Transport{}
	register(t, c, s.Listener.Addr().String())
	plain.CloseIdleConnections() // its first use sets up HTTP/2 and a TLSClientConfig
	plain.TLSClientConfig.RootCAs, plain.TLSClientConfig.ServerName = x509.NewCertPool(), "example.com"
	plain.TLSClientConfig.RootCAs.AddCert(s.Certificate())
	proto, err := post(clientOf(t, c, plain), "https://orders.service.clatter", strings.NewReader("body"))
	require.NoError(t, err)
	require.Equal(t, "HTTP/2.0", proto)
}
