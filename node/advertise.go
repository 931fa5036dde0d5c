package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sort"
	"strings"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/membership"
)

// advertised returns the address that peers dial. It is determined once, at start: gossip carries
// addresses, not names.
func (c *Config) advertised(ctx context.Context, conn net.PacketConn) (netip.AddrPort, error) {
	socket, socketErr := netip.ParseAddrPort(conn.LocalAddr().String())
	host, port, _ := address.HostPort(c.Advertise) // empty, or checked before
	port = cmp.Or(port, socket.Port())
	switch {
	case !wildcard(host):
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil || len(ips) == 0 {
			return netip.AddrPort{}, &ConfigError{Field: "Advertise", Reason: fmt.Sprintf("%s has no address: %v", display.Quote(host), display.Error(err))}
		}
		return netip.AddrPortFrom(heard(ips, conn).Unmap(), port), nil
	case socketErr != nil:
		return netip.AddrPort{}, fmt.Errorf("advertise the address of the socket: %w: set Advertise", socketErr)
	case !socket.Addr().IsUnspecified():
		return netip.AddrPortFrom(socket.Addr().Unmap(), port), nil
	case slices.Contains(c.Join, "lan://"):
		ip, err := membership.LANAddr()
		return netip.AddrPortFrom(ip, port), err
	}
	ip, err := c.deriveAddr(ctx, port)
	if err != nil {
		return netip.AddrPort{}, &ConfigError{Field: "Advertise", Reason: fmt.Sprintf("Listen %s is a wildcard, and %v: set Advertise to the address that peers dial", display.Quote(c.Listen), err)}
	}
	addr := netip.AddrPortFrom(ip, port)
	c.Logger.Info("Listen is a wildcard, so the advertised address was derived: set Advertise if peers must dial another one", "advertise", addr.String())
	return addr, nil
}

// heard picks the address of a name at which the socket hears anything: a name may have some of
// both IP versions.
func heard(ips []netip.Addr, conn net.PacketConn) netip.Addr {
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

// deriveAddr chooses among the addresses of this machine.
func (c *Config) deriveAddr(ctx context.Context, port uint16) (netip.Addr, error) {
	own, err := interfaceAddrs()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("the network interfaces cannot be listed: %w", err)
	}
	listen, _, _ := address.HostPort(c.Listen)
	choice := addrChoice{
		own: own, seeds: membership.ResolveSeeds(ctx, c.Join), port: port, preferIPv6: listen == "::",
		sourceFor: sourceAddr, primary: membership.LANAddr,
	}
	elsewhere := func(seed string) bool {
		host, _, _ := address.HostPort(seed)
		return !loopbackHost(host) && !strings.HasPrefix(seed, "file://")
	}
	choice.oneMachine = len(choice.seeds) > 0 && c.Discover == nil && !slices.ContainsFunc(c.Join, elsewhere) &&
		!slices.ContainsFunc(choice.seeds, func(seed netip.AddrPort) bool { return !seed.Addr().IsLoopback() })
	choice.remote = !choice.oneMachine && (len(c.Join) > 0 || c.Discover != nil)
	if ctx.Err() != nil {
		return netip.Addr{}, context.Cause(ctx)
	}
	return choice.choose()
}

// addrChoice is what the advertised address of a wildcard socket is derived from.
type addrChoice struct {
	own        []netip.Addr     // of the interfaces that are up
	seeds      []netip.AddrPort // as they resolve at start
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

// preferred returns the distinct addresses of the preferred IP version, or else those of the other.
func (a addrChoice) preferred(ips []netip.Addr) []netip.Addr {
	ips = slices.Clone(ips)
	sort.Slice(ips, func(i, j int) bool { return ips[i].Less(ips[j]) })
	ips = slices.Compact(ips)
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

// sourceAddr asks the routing table. Connecting a UDP socket sends nothing.
func sourceAddr(to netip.AddrPort) (netip.Addr, error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return netip.Addr{}, err
	}
	from, err := netip.ParseAddrPort(conn.LocalAddr().String())
	return from.Addr().Unmap(), errors.Join(err, conn.Close())
}

// interfaceAddrs returns the addresses of the interfaces that are up.
func interfaceAddrs() (ips []netip.Addr, err error) {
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
				ips = append(ips, prefix.Addr().Unmap())
			}
		}
	}
	return ips, nil
}
