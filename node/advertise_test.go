package node

import (
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

// A name may have addresses of both IP versions, the newer one first, while the socket listens
// on one.
func TestOnlyAnAddressThatTheSocketHearsIsAdvertised(t *testing.T) {
	ips := []netip.Addr{netip.IPv6Loopback(), netip.MustParseAddr("::ffff:127.0.0.1")}
	for listen, want := range map[string]netip.Addr{"127.0.0.1:0": ips[1], "[::1]:0": ips[0], "[::]:0": ips[0]} {
		conn, err := net.ListenPacket("udp", listen)
		if err != nil {
			t.Logf("not tried: %v", err)
			continue
		}
		require.Equal(t, want, heard(ips, conn), listen)
		require.Equal(t, ips[0], heard(ips[:1], conn), "the only one, whoever hears it")
		require.NoError(t, conn.Close())
	}
}
