package bootstrap

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
)

func TestANewNodeJoinsTheClusterThatItsSeedsBelongTo(t *testing.T) {
	at := func(port uint16) netip.AddrPort { return netip.AddrPortFrom(netip.IPv6Loopback(), port) }
	peer := func(name string, port uint16, cluster uint64, dead bool) config.Peer {
		return config.Peer{Name: name, Addr: at(port), Dead: dead, Cluster: cluster}
	}
	peers := []config.Peer{peer("a", 1, 0, false), peer("b", 2, 7, false), peer("c", 3, 8, false), peer("d", 4, 8, false), peer("e", 5, 8, true)}
	for name, c := range map[string]struct {
		seeds []netip.AddrPort
		want  []config.Peer
	}{
		"no seed is a member": {[]netip.AddrPort{at(1), at(9)}, peers[1:2]},
		"one seed":            {[]netip.AddrPort{at(4)}, peers[2:4]},
		"most seeds":          {[]netip.AddrPort{at(2), at(3), at(4)}, peers[2:4]},
		"dead seeds":          {[]netip.AddrPort{at(2), at(3), at(5)}, peers[1:2]},
	} {
		require.Equal(t, c.want, clusterToJoin(peers, c.seeds), name)
	}
	require.Empty(t, clusterToJoin(peers[:1], nil))
}
