package hostaddr

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/clatter-go/clatter/membership"
)

// OfName returns the address to advertise among ips, the addresses of a name in the resolver's order.
func OfName(ctx context.Context, ips []netip.Addr, conn net.PacketConn, join []string, port uint16) netip.Addr {
	if len(ips) > 1 {
		socket, _ := netip.ParseAddrPort(conn.LocalAddr().String()) // zero matches no address
		choice := addrChoice{seeds: membership.ResolveSeeds(ctx, join), port: port, sourceFor: Source}
		ips = choice.rank(ips, socket.Addr().Unmap())
	}
	return Heard(ips, conn).Unmap()
}

// rank orders the addresses of a name by the evidence that peers can dial them.
func (a addrChoice) rank(named []netip.Addr, socket netip.Addr) []netip.Addr {
	var best, rest, sources []netip.Addr
	for _, ip := range named {
		best = append(best, ip.Unmap())
	}

	oneMachine := len(a.seeds) > 0 && !slices.ContainsFunc(a.seeds, func(seed netip.AddrPort) bool { return !seed.Addr().IsLoopback() })
	for _, seed := range a.seeds {
		// This node's own entry says nothing about the route to its peers.
		if (seed.Port() == a.port && slices.Contains(best, seed.Addr())) || (seed.Addr().IsLoopback() && !oneMachine) {
			continue
		}
		if from, err := a.sourceFor(seed); err == nil {
			sources = append(sources, from)
		}
	}

	prefer := func(good func(netip.Addr) bool) {
		if slices.ContainsFunc(best, good) {
			rest = append(slices.DeleteFunc(slices.Clone(best), good), rest...)
			best = slices.DeleteFunc(best, func(ip netip.Addr) bool { return !good(ip) })
		}
	}

	prefer(func(ip netip.Addr) bool { return ip == socket })
	prefer(func(ip netip.Addr) bool { return ip.IsGlobalUnicast() || (ip.IsLoopback() && oneMachine) })
	prefer(func(ip netip.Addr) bool {
		return slices.ContainsFunc(a.seeds, func(seed netip.AddrPort) bool { return seed.Addr().Is4() == ip.Is4() })
	})
	prefer(func(ip netip.Addr) bool {
		return slices.ContainsFunc(sources, func(from netip.Addr) bool { return from.Is4() == ip.Is4() })
	})

	// Where both IP versions work, the resolver decides.
	is4 := best[0].Is4()
	prefer(func(ip netip.Addr) bool { return ip.Is4() == is4 })
	prefer(func(ip netip.Addr) bool { return slices.Contains(a.seeds, netip.AddrPortFrom(ip, a.port)) })
	prefer(func(ip netip.Addr) bool { return slices.Contains(sources, ip) })
	return append(best, rest...)
}
