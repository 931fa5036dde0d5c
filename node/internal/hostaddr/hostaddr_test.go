package hostaddr

import (
	"net"
	"net/netip"
	"strings"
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
		require.Equal(t, want, Heard(ips, conn), listen)
		require.Equal(t, ips[0], Heard(ips[:1], conn), "the only one, whoever hears it")
		require.NoError(t, conn.Close())
	}
}

func TestTheAdvertisedAddressIsDerived(t *testing.T) {
	routes := map[string]string{"10.0.0.2": "10.0.0.1", "172.17.0.2": "172.17.0.1", "fd00::2": "fd00::1", "127.0.0.1": "127.0.0.1"}
	const machine = "127.0.0.1 ::1 fe80::1 10.0.0.1 172.17.0.1 fd00::1"
	for _, c := range []struct {
		addrChoice
		own, seeds, primary, want string
	}{
		{own: machine, seeds: "172.17.0.2:1", primary: "10.0.0.1", want: "172.17.0.1"},
		{own: machine, seeds: "10.0.0.1:7946 172.17.0.2:1", want: "10.0.0.1"},
		{own: machine, seeds: "10.0.0.2:1 172.17.0.2:1", want: "the seeds are reached from several addresses, [10.0.0.1 172.17.0.1]"},
		{own: machine, seeds: "10.0.0.2:1 [fd00::2]:1", want: "10.0.0.1"},
		{own: machine, seeds: "10.0.0.2:1 [fd00::2]:1", addrChoice: addrChoice{preferIPv6: true}, want: "fd00::1"},
		{own: machine, seeds: "[fd00::2]:1", want: "fd00::1"},
		{own: machine, seeds: "127.0.0.1:1", addrChoice: addrChoice{oneMachine: true}, want: "127.0.0.1"},
		{own: machine, seeds: "127.0.0.1:7946", primary: "10.0.0.1", want: "10.0.0.1"},
		{own: machine, want: "this machine has several addresses, [10.0.0.1 172.17.0.1]"},
		{own: "127.0.0.1 fe80::1 10.0.0.1", want: "10.0.0.1"},
		{own: "127.0.0.1 ::1", want: "127.0.0.1"},
		{own: "127.0.0.1 ::1", addrChoice: addrChoice{remote: true}, want: "this machine has no address that other machines can reach"},
	} {
		choice := c.addrChoice
		choice.port = 7946
		for _, ip := range strings.Fields(c.own) {
			choice.own = append(choice.own, netip.MustParseAddr(ip))
		}
		for _, seed := range strings.Fields(c.seeds) {
			choice.seeds = append(choice.seeds, netip.MustParseAddrPort(seed))
		}
		choice.sourceFor = func(to netip.AddrPort) (netip.Addr, error) { return netip.ParseAddr(routes[to.Addr().String()]) }
		choice.primary = func() (netip.Addr, error) { return netip.ParseAddr(c.primary) }
		if ip, err := choice.choose(); err != nil {
			require.EqualError(t, err, c.want)
		} else {
			require.Equal(t, c.want, ip.String(), c.seeds)
		}
	}
}
