package hostaddr

import (
	"net/netip"
	"slices"
)

// Outbound chooses the address of a client's socket for reaching seeds. IPv4 is preferred, as by nodes. Nobody
// dials a client, so where the route is unclear any advertised address will do.
func Outbound(seeds []netip.AddrPort, noSecret bool) (listen, advertise string) {
	if v4 := slices.DeleteFunc(slices.Clone(seeds), func(s netip.AddrPort) bool { return !s.Addr().Is4() }); len(v4) > 0 {
		seeds = v4
	}
	loopback, all := "127.0.0.1:0", "0.0.0.0:0"
	if len(seeds) > 0 && seeds[0].Addr().Is6() {
		loopback, all = "[::1]:0", "[::]:0"
	}
	if noSecret {
		return loopback, ""
	}
	if len(seeds) == 0 {
		return all, loopback
	}
	source, err := Source(seeds[len(seeds)-1])
	if err != nil {
		return all, loopback
	}
	// Also for a seed on loopback: the other members may be on other machines.
	return all, netip.AddrPortFrom(source, 0).String()
}
