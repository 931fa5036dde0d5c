package hostaddr

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// fakeMachine lists the addresses of a machine by their names in fakeAddresses. A star marks the one
// with the default route, and "peer" says that the node sees one.
type fakeMachine string

var fakeAddresses = map[string]string{
	"lan": "eth0 10.0.0.1/24", "alias": "eth0 10.0.0.9/24", "dhcp": "eth0 10.7.0.1/24", "ipv6": "eth0 fd00::1/64",
	"wifi": "wlan0 10.0.0.8/24", "bridge": "docker0 172.17.0.1/16", "vpn": "tun0 100.64.0.1/32",
}

func (m *fakeMachine) list() (all []assigned, _ error) {
	for name := range strings.FieldsSeq(string(*m)) {
		if link, prefix, ok := strings.Cut(fakeAddresses[strings.TrimSuffix(name, "*")], " "); ok {
			all = append(all, assigned{Prefix: netip.MustParsePrefix(prefix), link: link, carrier: true})
		}
	}
	return all, nil
}

func (m *fakeMachine) choose(context.Context) (Choice, error) {
	own, _ := m.list()
	a := addrChoice{own: addrsOf(own), remote: true, seeds: []netip.AddrPort{netip.MustParseAddrPort("10.0.0.2:1"), netip.MustParseAddrPort("[fd00::2]:1")}}
	a.primary = func() (netip.Addr, error) {
		for i, name := range strings.Fields(string(*m)) {
			if strings.HasSuffix(name, "*") {
				return own[i].Addr(), nil
			}
		}
		return netip.Addr{}, errors.New("no route")
	}
	a.sourceFor = func(to netip.AddrPort) (netip.Addr, error) {
		for _, o := range own {
			if o.Contains(to.Addr()) {
				return o.Addr(), nil
			}
		}
		if to.Addr().Is6() {
			return netip.Addr{}, errors.New("no route")
		}
		return a.primary()
	}
	ip, err := a.choose()
	return Choice{Addr: ip, basis: a.basisOf(ip, own), own: own, again: m.choose}, err
}

func TestOnlyANewAddressThatLeadsToTheClusterIsAReplacement(t *testing.T) {
	// Each state lasts 90 s. "!" marks those in which the address must count as replaced.
	for name, states := range map[string][]fakeMachine{
		"an outage beside a bridge":         {"lan bridge peer", "bridge", "bridge", "lan bridge"},
		"a bridge appears before an outage": {"lan peer", "lan bridge", "bridge", "bridge"},
		"a bridge appears in an outage":     {"lan", "", "bridge", "bridge"},
		"a VPN appears in an outage":        {"lan peer", "vpn*", "vpn*"},
		"a VPN takes over the route":        {"dhcp* peer", "dhcp vpn*", "dhcp vpn*"},
		"IPv6 appears in an outage":         {"lan peer", "ipv6", "ipv6"},
		"the order changes":                 {"lan alias peer", "", "alias", "alias", "alias lan"},
		"a later alias returns first":       {"lan peer", "lan alias", "alias", "", "alias", "alias lan"},
		"a new lease":                       {"lan bridge peer", "bridge", "alias bridge !", "lan bridge"},
		"a new lease in another subnet":     {"lan peer", "dhcp* !"},
		"overlapping leases":                {"lan peer", "lan alias", "alias", "alias !"},
		"another interface in the subnet":   {"lan peer", "wifi !"},
		"wildcard: the network is late":     {"bridge", "bridge vpn", "bridge vpn lan peer !"},
		"wildcard: the route is late":       {"bridge", "bridge dhcp", "bridge dhcp* peer !"},
		"wildcard: the VPN is late":         {"dhcp*", "dhcp vpn* peer !"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for _, wildcard := range []bool{true, strings.HasPrefix(name, "wildcard")} {
					m := states[0]
					c, err := m.choose(t.Context())
					require.NoError(t, err)
					w := NewWatch(c)
					if w.list = m.list; !wildcard {
						w.choose = nil
					}
					for _, m = range states {
						replaced := false
						for range 45 {
							time.Sleep(2 * time.Second)
							err := w.Check(t.Context(), func() bool { return strings.Contains(string(m), "peer") })
							now := errors.As(err, new(*ReplacedError))
							require.True(t, now || !replaced, "the verdict must be stable")
							replaced = now
						}
						require.Equal(t, strings.HasSuffix(string(m), "!"), replaced, "%q, wildcard %v", m, wildcard)
					}
				}
			})
		})
	}
}
