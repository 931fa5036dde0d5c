// Package ingresstest connects clients to a server in memory, so that timeouts can be tested in fake
// time. Nothing is buffered: a write waits until the other end reads.
package ingresstest

import (
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"
)

// Pipes is a listener.
type Pipes struct {
	t      testing.TB
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// New returns a listener whose connections close when the test ends.
func New(t testing.TB) *Pipes {
	return &Pipes{t: t, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// Serve runs a server that has no timeouts of its own until the test ends.
func Serve(t testing.TB, h http.Handler) *Pipes {
	p, server := New(t), &http.Server{Handler: h}
	var wg sync.WaitGroup
	wg.Go(func() { _ = server.Serve(p) }) // it ends with Close
	t.Cleanup(func() {
		_ = server.Close()
		wg.Wait()
		time.Sleep(time.Second) // a connection with an unread request lingers
	})
	return p
}

// Send connects and writes request, as far as the server takes it before it closes the connection.
func (p *Pipes) Send(request string) net.Conn {
	client, server := net.Pipe()
	p.t.Cleanup(func() { _ = client.Close() })
	p.conns <- server
	if request != "" {
		_, _ = io.WriteString(client, request)
	}
	return client
}

// IsClosed reports whether the server has closed a connection. It reads nothing.
func IsClosed(client net.Conn) bool { return client.SetDeadline(time.Time{}) != nil }

// Accept implements [net.Listener].
func (p *Pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// Close implements [net.Listener].
func (p *Pipes) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

// Addr implements [net.Listener].
func (*Pipes) Addr() net.Addr { return &net.UnixAddr{Name: "pipes", Net: "pipe"} }
