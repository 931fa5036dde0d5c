// Package hostaddr chooses among the addresses of this machine.
package hostaddr

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/membership"
)

// Heard picks the address of a name at which the socket hears anything: a name may have some of
// both IP versions.
func Heard(ips []netip.Addr, conn net.PacketConn) netip.Addr {
	at, err := netip.ParseAddrPort(conn.LocalAddr().String())
	if own := at.Addr(); err == nil && own != netip.IPv6Unspecified() { // which hears both
		for _, ip := range ips {
			if ip.Unmap().Is4() == own.Unmap().Is4() {
				return ip
			}
		}
	}
	return ips[0] // that of a gateway in front of the node, perhaps
}

// Choice is an address to advertise. A configured address sets only Addr.
type Choice struct {
	Addr netip.Addr

	basis basis
	own   []assigned // at the time of the choice
	again func(context.Context) (Choice, error)
}

// basis is the evidence that peers can dial an address, from the weakest to the strongest.
type basis int

const (
	guessed basis = iota
	defaultRoute
	routeToSeeds
	subnetOfSeeds
	listedBySeeds
)

// Derive returns the address to advertise for a wildcard socket. discovers says that there are seeds beside join.
func Derive(ctx context.Context, listen string, join []string, discovers bool, port uint16) (Choice, error) {
	seeds := membership.ResolveSeeds(ctx, join)
	own, err := listAssigned()
	if err != nil {
		return Choice{}, fmt.Errorf("the network interfaces cannot be listed: %w", err)
	}
	host, _, _ := address.HostPort(listen)
	choice := addrChoice{
		own: addrsOf(own), seeds: seeds, port: port, preferIPv6: host == "::",
		sourceFor: Source, primary: membership.LANAddr,
	}
	elsewhere := func(seed string) bool {
		host, _, _ := address.HostPort(seed)
		return !Loopback(host) && !strings.HasPrefix(seed, "file://")
	}
	choice.oneMachine = len(choice.seeds) > 0 && !discovers && !slices.ContainsFunc(join, elsewhere) &&
		!slices.ContainsFunc(choice.seeds, func(seed netip.AddrPort) bool { return !seed.Addr().IsLoopback() })
	choice.remote = !choice.oneMachine && (len(join) > 0 || discovers)
	if ctx.Err() != nil {
		return Choice{}, context.Cause(ctx)
	}
	ip, err := choice.choose()
	if err != nil {
		return Choice{}, err
	}
	join = slices.Clone(join)
	again := func(ctx context.Context) (Choice, error) { return Derive(ctx, listen, join, discovers, port) }
	return Choice{Addr: ip, basis: choice.basisOf(ip, own), own: own, again: again}, nil
}

// addrChoice is what the advertised address of a wildcard socket is derived from.
type addrChoice struct {
	own        []netip.Addr     // of the interfaces that are up
	seeds      []netip.AddrPort // as they resolve now
	port       uint16           // that is advertised
	preferIPv6 bool
	// oneMachine says that all seeds are loopback. A name in Join that resolves to loopback does not
	// show that: many systems list their own host name so.
	oneMachine bool
	// remote says that peers may be on other machines, so loopback will not do while the network is down.
	remote bool

	sourceFor func(netip.AddrPort) (netip.Addr, error) // the local address on the route to a seed
	primary   func() (netip.Addr, error)               // the local address on the default IPv4 route
}

// choose takes the first of these that exists: the address under which the seeds list this node, the
// one from which it reaches the seeds, the machine's only or primary address, and loopback.
func (a addrChoice) choose() (netip.Addr, error) {
	var listed, routed []netip.Addr
	for _, seed := range a.seeds {
		if seed.Addr().IsLoopback() && !a.oneMachine {
			continue
		}
		if seed.Port() == a.port && slices.Contains(a.own, seed.Addr()) {
			listed = append(listed, seed.Addr())
		} else if from, err := a.sourceFor(seed); err == nil && from.Zone() == "" {
			routed = append(routed, from)
		}
	}

	switch found := a.preferred(listed); {
	case len(found) > 0:
		return found[0], nil // peers dial all of them, and the lowest is on the same network on each machine
	case len(routed) > 0:
		return only(a.preferred(routed), "the seeds are reached from several addresses")
	}

	global := a.preferred(slices.DeleteFunc(slices.Clone(a.own), func(ip netip.Addr) bool { return !ip.IsGlobalUnicast() }))
	if len(global) > 1 {
		if ip, err := a.primary(); err == nil && slices.Contains(global, ip) {
			return ip, nil
		}
	}
	if len(global) > 0 {
		return only(global, "this machine has several addresses")
	}

	if local := a.preferred(slices.DeleteFunc(slices.Clone(a.own), func(ip netip.Addr) bool { return !ip.IsLoopback() })); len(local) > 0 && !a.remote {
		return local[0], nil
	}
	return netip.Addr{}, errors.New("this machine has no address that other machines can reach")
}

// basisOf returns the strongest evidence for ip.
func (a addrChoice) basisOf(ip netip.Addr, own []assigned) basis {
	best, i := guessed, indexOf(own, ip)
	if primary, err := a.primary(); err == nil && primary == ip {
		best = defaultRoute
	}
	for _, seed := range a.seeds {
		if seed == netip.AddrPortFrom(ip, a.port) {
			return listedBySeeds
		}
		if i >= 0 && own[i].Contains(seed.Addr()) {
			best = subnetOfSeeds
		} else if from, err := a.sourceFor(seed); err == nil && from == ip {
			best = max(best, routeToSeeds)
		}
	}
	return best
}

// preferred returns the distinct addresses of the preferred IP version, or else those of the other.
func (a addrChoice) preferred(ips []netip.Addr) []netip.Addr {
	ips = slices.Compact(slices.SortedFunc(slices.Values(ips), netip.Addr.Compare))
	other := func(ip netip.Addr) bool { return ip.Is6() != a.preferIPv6 }
	if wanted := slices.DeleteFunc(slices.Clone(ips), other); len(wanted) > 0 {
		return wanted
	}
	return ips
}

func only(ips []netip.Addr, several string) (netip.Addr, error) {
	if len(ips) > 1 {
		return netip.Addr{}, fmt.Errorf("%s, %v", several, ips)
	}
	return ips[0], nil
}

// Source asks the routing table. Connecting a UDP socket sends nothing.
func Source(to netip.AddrPort) (netip.Addr, error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return netip.Addr{}, err
	}
	from, err := netip.ParseAddrPort(conn.LocalAddr().String())
	return from.Addr().Unmap(), errors.Join(err, conn.Close())
}

// Own returns the addresses of the interfaces that are up.
func Own() ([]netip.Addr, error) {
	own, err := listAssigned()
	return addrsOf(own), err
}

// assigned is an address of an interface that is up, with the length of its subnet.
type assigned struct {
	netip.Prefix
	link    string
	carrier bool
}

func addrsOf(own []assigned) (ips []netip.Addr) {
	for _, a := range own {
		ips = append(ips, a.Addr().Unmap())
	}
	return ips
}

func listAssigned() (own []assigned, err error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, i := range all {
		if i.Flags&net.FlagUp == 0 {
			continue
		}
		addrs, err := i.Addrs()
		if err != nil {
			continue // it was removed since it was listed
		}
		for _, a := range addrs {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil {
				own = append(own, assigned{Prefix: prefix, link: i.Name, carrier: i.Flags&net.FlagRunning != 0})
			}
		}
	}
	return own, nil
}

// Wildcard reports whether a host means all addresses of a machine: "", 0.0.0.0 or ::.
func Wildcard(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || (err == nil && ip.IsUnspecified())
}

// Loopback reports whether a host is this machine, without a lookup.
func Loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || (err == nil && ip.IsLoopback())
}
