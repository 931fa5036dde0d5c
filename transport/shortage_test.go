package transport

import (
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// starved is a socket whose next reads and writes fail with a shortage.
type starved struct {
	net.PacketConn
	reads, writes atomic.Int64
}

func (s *starved) ReadFrom(b []byte) (int, net.Addr, error) {
	if s.reads.Add(-1) >= 0 {
		return 0, nil, syscall.ENOMEM
	}
	return s.PacketConn.ReadFrom(b)
}

func (s *starved) WriteTo(b []byte, to net.Addr) (int, error) {
	if s.writes.Add(-1) >= 0 {
		return 0, syscall.ENOBUFS
	}
	return s.PacketConn.WriteTo(b, to)
}

func TestAShortageAtTheSocketIsSurvivedAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, a, _, book := memPair(t)
		conn, err := network.Listen("10.0.0.3:7000")
		require.NoError(t, err)
		socket := &starved{PacketConn: conn}
		c := start(t, config(socket, "c", 1), book)
		c.Handle(ClassCommand, echo)
		_, err = ask(within(t, time.Second), a, "c", "before")
		require.NoError(t, err)
		socket.reads.Store(2)
		socket.writes.Store(3)
		_, err = ask(within(t, 10*time.Second), a, "c", "after")
		require.NoError(t, err)
		count, recent := c.Shortages()
		require.EqualValues(t, 5, count)
		require.NotEmpty(t, recent)
		time.Sleep(time.Minute)
		_, recent = c.Shortages()
		require.Empty(t, recent)
	})
}
