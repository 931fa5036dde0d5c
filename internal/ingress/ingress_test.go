package ingress_test

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/ingress"
	"github.com/clatter-go/clatter/internal/test/kit/ingresstest"
)

// fromHosts gives its connections the addresses 192.0.2.N, one after the other.
type fromHosts struct {
	net.Listener
	hosts []byte
}

type hostConn struct {
	net.Conn
	host byte
}

func (c hostConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.host)} }

func (l *fromHosts) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	defer func() { l.hosts = l.hosts[1:] }()
	return hostConn{c, l.hosts[0]}, nil
}

func TestAFullListenerClosesTheLongestIdleConnectionOfTheBusiestHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipes := ingresstest.New(t)
		l := ingress.Listen(&fromHosts{pipes, []byte{1, 2, 2, 3}}, ingress.Limits{Conns: 3, Bytes: 100}, func() {})
		defer func() { require.NoError(t, l.Close()) }()
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				go func() { _, _ = io.Copy(io.Discard, c) }()
			}
		}()
		only, used, idle := pipes.Send(""), pipes.Send(""), pipes.Send("")
		synctest.Wait()
		_, err := io.WriteString(used, "x")
		require.NoError(t, err)
		synctest.Wait()
		last := pipes.Send("x")
		for _, c := range []net.Conn{only, used, idle, last} {
			require.Equal(t, c == idle, ingresstest.IsClosed(c))
		}
	})
}

func TestASlowClientIsServedAndAStalledOneIsNot(t *testing.T) {
	const size = 4 * ingress.PieceSize
	synctest.Test(t, func(t *testing.T) {
		results := make(chan error, 1)
		pipes := ingresstest.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, stop := ingress.Body(w, r)
			b, err := io.ReadAll(body)
			if stop(); err == nil {
				time.Sleep(time.Hour) // no deadline is left over
				err = r.Context().Err()
			}
			if err == nil {
				_, err = ingress.Writer(w, r).Write(b)
			}
			results <- err
		}))
		const head = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 131072\r\n\r\n"
		slow, piece := pipes.Send(head), make([]byte, ingress.PieceSize/2)
		for _, move := range []func([]byte) (int, error){slow.Write, func(b []byte) (int, error) { return io.ReadFull(slow, b) }} {
			for range size / len(piece) {
				time.Sleep(ingress.PieceTime / 4)
				_, err := move(piece)
				require.NoError(t, err)
			}
		}
		go func() { _, _ = io.Copy(io.Discard, slow) }() // headers and framing took the place of the last bytes
		require.NoError(t, <-results)

		for _, sent := range []int{size / 2, size} {
			pipes.Send(head + strings.Repeat("x", sent))
			require.ErrorContains(t, <-results, "timeout")
		}
	})
}
