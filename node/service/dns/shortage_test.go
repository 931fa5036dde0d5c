package dns

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// shortListener fails its first Accept.
type shortListener struct {
	net.Listener
	failed atomic.Bool
}

func (l *shortListener) Accept() (net.Conn, error) {
	if !l.failed.Swap(true) {
		return nil, &net.OpError{Op: "accept", Err: syscall.ENOBUFS}
	}
	return l.Listener.Accept()
}

// shortSocket fails its first read.
type shortSocket struct {
	net.PacketConn
	failed atomic.Bool
}

func (s *shortSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	if !s.failed.Swap(true) {
		return 0, nil, &net.OpError{Op: "read", Err: syscall.ENOMEM}
	}
	return s.PacketConn.ReadFrom(b)
}

func TestServeOutlastsAShortageAtEitherSocket(t *testing.T) {
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	catalog, ended := catalogOf(t, orders...), make(chan error, 1)
	go func() { ended <- Serve(ctx, catalog, &shortSocket{PacketConn: udp}, &shortListener{Listener: tcp}) }()

	for _, addr := range []net.Addr{tcp.Addr(), udp.LocalAddr()} {
		client := dns.Client{Net: addr.Network(), Timeout: 30 * time.Second}
		answer, _, err := client.Exchange(new(dns.Msg).SetQuestion("orders.service.clatter.", dns.TypeA), addr.String())
		require.NoError(t, err, addr.Network())
		require.NotEmpty(t, answer.Answer)
	}
	cancel()
	require.NoError(t, <-ended)
}
