package transport

import (
	"bytes"
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/hostile"
	"github.com/clatter-go/clatter/transport/internal/identity"
	"github.com/clatter-go/clatter/transport/internal/seal"
	"github.com/clatter-go/clatter/transport/memnet"
)

// FuzzPacket: of the packets that come in, QUIC's are left alone, ours are opened, and
// of all others nothing is left but a count. foreign is any datagram; gossip is sealed
// for this node first.
func FuzzPacket(f *testing.F) {
	pc, err := memnet.New(1).Listen("10.0.0.1:1")
	require.NoError(f, err)
	n := start(f, config(pc, "a", 1), &pages{})
	s, err := seal.New(n.cfg.Cluster, n.cfg.Secrets)
	require.NoError(f, err)
	f.Add([]byte{0x40, 1}, []byte("ping"))
	f.Add(s.Seal(nil, []byte("ping"), "b#1"), []byte{})
	f.Add([]byte{seal.First}, []byte{0xff})
	f.Add([]byte{}, bytes.Repeat([]byte{9}, MaxPacket))
	from := net.UDPAddrFromAddrPort(netip.MustParseAddrPort("10.0.0.9:9"))
	f.Fuzz(func(t *testing.T, foreign, gossip []byte) {
		var taken bool
		hostile.Bounded(t, len(foreign), func() { taken = n.take(foreign, from) })
		require.Equal(t, len(foreign) == 0 || foreign[0] < 0x40, taken)
		require.Empty(t, n.Packets())
		require.True(t, n.take(s.Seal(nil, gossip, "a#1"), from))
		got := <-n.Packets()
		require.True(t, bytes.Equal(gossip, got.Data))
		require.Equal(t, from.AddrPort(), got.From)
	})
}

// FuzzHello: no bytes make a Hello that names another node than its certificate.
func FuzzHello(f *testing.F) {
	good, err := marshal(&hello{Oldest: 1, Newest: 3, Name: "n", Boot: 7, Addr: "[::1]:7946", Purpose: 1})
	require.NoError(f, err)
	f.Add(good)
	f.Add([]byte{0x81, 0xa1, 'i', 0xa1, 'n'})
	f.Add([]byte{0xdd, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		var got greeting
		var err error
		hostile.Bounded(t, len(b), func() { got, err = parseHello(b, identity.Node{Name: "n", Boot: 7}) })
		if err != nil {
			return
		}
		who, p := got.peer, got.purpose
		require.Equal(t, "n", who.Name)
		require.Equal(t, uint64(7), who.Boot)
		require.True(t, who.Addr.IsValid())
		require.Less(t, p, purposes)
		again, err := marshal(&hello{Oldest: 1, Newest: 1, Name: who.Name, Boot: who.Boot, Addr: who.Addr.String(), Purpose: uint8(p)})
		require.NoError(t, err)
		same, err := parseHello(again, identity.Node{Name: "n", Boot: 7})
		require.NoError(t, err)
		require.Equal(t, who, same.peer)
		require.Equal(t, p, same.purpose)
	})
}
