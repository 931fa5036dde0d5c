package transport

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPollingSeesAPacketAndLeavesItInTheSocket(t *testing.T) {
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	require.True(t, drained(c))
	for _, packet := range []string{"data", ""} {
		_, err = c.WriteTo([]byte(packet), c.LocalAddr())
		require.NoError(t, err)
		require.Eventually(t, func() bool { return !drained(c) }, time.Minute, time.Millisecond)
		buf := make([]byte, 8)
		n, _, err := c.ReadFrom(buf)
		require.NoError(t, err)
		require.Equal(t, packet, string(buf[:n]))
		require.True(t, drained(c))
	}
	require.NoError(t, c.Close())
	require.False(t, drained(c), "the read reports that the socket is closed")
}
