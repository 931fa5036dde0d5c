package transport

import (
	"errors"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// recordingListener passes on the connection that it accepts.
type recordingListener struct {
	net.Listener
	accepted chan net.Conn
}

func (l recordingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.accepted <- c
	}
	return c, err
}

// The kernel's timers cannot run in fake time. `.ci/long network` cuts a real link.
func TestBothEndsOfATunnelRetransmitEverySecond(t *testing.T) {
	t.Parallel()
	cfg, accepted := tcpConfig(t, "b", false), make(chan net.Conn, 1)
	cfg.TCP.Listener = recordingListener{cfg.TCP.Listener, accepted}
	a, b := start(t, tcpConfig(t, "a", true), &pages{}), start(t, cfg, &pages{})

	dialed, err := a.dialTLS(t.Context(), b.Self().Addr, a.id.Client(protocol, "b"))
	require.NoError(t, err)
	defer func() { _ = dialed.Close() }()
	require.NoError(t, dialed.HandshakeContext(t.Context()))

	for end, c := range map[string]net.Conn{"dialer": dialed.NetConn(), "acceptor": <-accepted} {
		raw, err := c.(*net.TCPConn).SyscallConn()
		require.NoError(t, err)

		var millis int
		require.NoError(t, raw.Control(func(fd uintptr) {
			millis, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS)
		}))
		if errors.Is(err, unix.ENOPROTOOPT) {
			t.Skip("it needs Linux 6.15")
		}
		require.NoError(t, err)
		require.Equal(t, 1000, millis, end)
	}
}
