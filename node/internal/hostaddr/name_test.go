package hostaddr

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestANameAdvertisesTheAddressThatPeersCanDial(t *testing.T) {
	routes := map[string]string{"10.0.0.2": "10.0.0.1", "fd00::1": "fd00::1", "fd00::2": "fd00::1", "127.0.0.1": "127.0.0.1"}
	for claim, c := range map[string]struct{ named, seeds, socket, want string }{
		"IPv4 seeds":             {"fd00::1 ::ffff:10.0.0.1", "10.0.0.2:1", "::", "10.0.0.1"},
		"IPv6 seeds":             {"10.0.0.1 fd00::1", "[fd00::2]:1", "::", "fd00::1"},
		"no route yet":           {"fd00::1 10.0.0.1", "10.9.9.9:1", "::", "10.0.0.1"},
		"both versions work":     {"fd00::1 10.0.0.1", "10.0.0.1:1 10.0.0.2:1 [fd00::2]:1", "::", "fd00::1"},
		"only its own has IPv6":  {"fd00::1 10.0.0.1", "10.0.0.1:1 [fd00::1]:1 10.0.0.2:1", "::", "10.0.0.1"},
		"loopback or link-local": {"127.0.1.1 fe80::1 10.0.0.1", "", "::", "10.0.0.1"},
		"a bridge":               {"172.17.0.1 10.0.0.1", "10.0.0.2:1", "::", "10.0.0.1"},
		"listed behind NAT":      {"10.0.0.1 192.0.2.1", "192.0.2.1:1 10.0.0.2:1", "::", "192.0.2.1"},
		"an exact Listen":        {"10.0.0.1 172.17.0.1", "10.0.0.2:1", "172.17.0.1", "172.17.0.1"},
		"one machine":            {"::1 10.0.0.1 127.0.0.1", "127.0.0.1:2", "::", "127.0.0.1"},
	} {
		choice := addrChoice{port: 1, sourceFor: func(to netip.AddrPort) (netip.Addr, error) { return netip.ParseAddr(routes[to.Addr().String()]) }}
		for seed := range strings.FieldsSeq(c.seeds) {
			choice.seeds = append(choice.seeds, netip.MustParseAddrPort(seed))
		}
		var named []netip.Addr
		for ip := range strings.FieldsSeq(c.named) {
			named = append(named, netip.MustParseAddr(ip))
		}
		assert.Equal(t, c.want, choice.rank(named, netip.MustParseAddr(c.socket))[0].String(), claim)
	}
}
