package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node/internal/hostaddr"
)

// cleanAddresses brings Listen, Advertise and Join from the forms that flags and environment variables
// give into their plain form. It leaves faults for checkAddresses.
func (c *Config) cleanAddresses() {
	c.Listen, c.Advertise = cleanAddr(c.Listen), cleanAddr(c.Advertise)
	if host, _, err := address.HostPort(c.Advertise); errors.Is(err, address.ErrNoPort) {
		_, port, _ := address.HostPort(c.Listen) // 0 stands for the port of the socket
		c.Advertise = net.JoinHostPort(host, strconv.Itoa(int(port)))
	}
	if seeds := address.Seeds(c.Join...); len(seeds) > 0 {
		c.Join = seeds
	} else if len(c.Join) > 0 {
		// An unset variable gives such a Join. Taking it for none is safe only if the node was
		// not meant to join others; otherwise it could bootstrap a second cluster.
		alone := *c
		alone.Join = nil
		if c.Discover != nil || c.Expect == 1 || (c.Expect == 0 && (c.FoundAlone || alone.loopback())) {
			c.Join = nil
		}
	}
}

func cleanAddr(addr string) string {
	addr = address.Trim(addr)
	if port, ok := strings.CutPrefix(addr, "*:"); ok {
		return ":" + port
	}
	return addr
}

// checkAddresses looks at what this node listens on and what others must be able to dial.
func (c *Config) checkAddresses(bad func(field, format string, args ...any)) {
	listen, _, listenErr := splitAddr(c.Listen)
	if listenErr != nil {
		bad("Listen", "%v", listenErr)
	}
	if c.Advertise != "" {
		if host, _, err := splitAddr(c.Advertise); err != nil {
			bad("Advertise", "%v", err)
		} else if hostaddr.Wildcard(host) && (listenErr != nil || !hostaddr.Wildcard(listen)) {
			bad("Advertise", "%s cannot be dialed: name a host, or leave it empty to advertise Listen", display.Quote(c.Advertise))
		}
	}
	if dialed := cmp.Or(c.Advertise, c.Listen); strings.Contains(dialed, "%") {
		bad("Advertise", "%s is an address of one link, which gossip cannot name: use another one", display.Quote(dialed))
	}
	if len(c.Join) > 0 && len(address.Seeds(c.Join...)) == 0 {
		bad("Join", "all elements are empty, as from an unset variable: use host:port, or no elements if this node needs no seeds")
		return
	}
	if c.JoinComplete && ((len(c.Join) == 0 && c.Discover == nil) || slices.Contains(c.Join, "lan://")) {
		bad("JoinComplete", "it needs seeds that list all nodes, such as a dns:// name; lan:// finds only those in reach")
	}
	for _, seed := range c.Join {
		if err := membership.CheckSeed(seed); err != nil {
			bad("Join", "%v", err)
		}
	}
}

// loopback reports whether no address leaves this machine.
func (c *Config) loopback() bool {
	if c.Discover != nil {
		return false
	}
	for _, a := range append([]string{c.Listen, c.Advertise}, c.Join...) {
		host, _, err := address.HostPort(a)
		if err != nil && !strings.Contains(a, "://") {
			continue // unset, or a fault of its own
		}
		if err != nil || !hostaddr.Loopback(host) {
			return false
		}
	}
	return true
}

// isNamedSeed reports whether a seed has the form of etcd's or Kafka's lists of members.
func isNamedSeed(seed string) bool {
	return !strings.Contains(seed, "://") && strings.ContainsAny(seed, "=@")
}

// isOwnSeed reports whether a seed is this node's address, as far as that shows without a lookup.
func (c *Config) isOwnSeed(seed string) bool {
	if strings.EqualFold(seed, c.Listen) || strings.EqualFold(seed, c.Advertise) {
		return true
	}
	at, err := netip.ParseAddrPort(seed)
	host, port, _ := address.HostPort(c.Listen)
	if err != nil || !hostaddr.Wildcard(host) || at.Port() != port {
		return false
	}
	own, _ := hostaddr.Own() // without them the seed counts as another node, which is safe
	return slices.Contains(own, at.Addr().Unmap())
}

// splitAddr reads host:port, and names addr in its error.
func splitAddr(addr string) (host string, port uint16, err error) {
	if host, port, err = address.HostPort(addr); err != nil {
		return "", 0, fmt.Errorf("%s: %w", display.Quote(addr), err)
	}
	return host, port, nil
}

// advertised returns the address that peers dial. It is determined once, at start: gossip carries
// addresses, not names. If the address is derived from a wildcard, derived is set to that choice.
func (c *Config) advertised(ctx context.Context, conn net.PacketConn, derived *hostaddr.Choice) (netip.AddrPort, error) {
	socket, socketErr := netip.ParseAddrPort(conn.LocalAddr().String())
	host, port, _ := address.HostPort(c.Advertise) // empty, or checked before
	port = cmp.Or(port, socket.Port())

	switch {
	case !hostaddr.Wildcard(host):
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil || len(ips) == 0 {
			return netip.AddrPort{}, &ConfigError{Field: "Advertise", Reason: fmt.Sprintf("%s has no address: %v", display.Quote(host), display.Error(err))}
		}
		return netip.AddrPortFrom(hostaddr.OfName(ctx, ips, conn, c.Join, port), port), nil
	case socketErr != nil:
		return netip.AddrPort{}, fmt.Errorf("advertise the address of the socket: %w: set Advertise", socketErr)
	case !socket.Addr().IsUnspecified():
		return netip.AddrPortFrom(socket.Addr().Unmap(), port), nil
	case slices.Contains(c.Join, "lan://"):
		ip, err := membership.LANAddr()
		return netip.AddrPortFrom(ip, port), err
	}

	choice, err := hostaddr.Derive(ctx, c.Listen, c.Join, c.Discover != nil, port)
	if err != nil {
		return netip.AddrPort{}, &ConfigError{
			Field: "Advertise",
			Reason: fmt.Sprintf("Listen %s is a wildcard, and %v: set Advertise to the address that peers dial",
				display.Quote(c.Listen), err),
		}
	}

	*derived = choice
	addr := netip.AddrPortFrom(choice.Addr, port)
	c.Logger.Info("Listen is a wildcard, so the advertised address was derived: set Advertise if peers must dial another one", "advertise", addr.String())
	return addr, nil
}

// warnOfUnheardAdvertise logs an advertised address that reaches the socket only through a proxy or NAT.
func (c *Config) warnOfUnheardAdvertise(local net.Addr, advertise netip.AddrPort) {
	socket, err := netip.ParseAddrPort(local.String())
	if err != nil {
		return
	}
	var differs string
	switch ip := socket.Addr().Unmap(); {
	case ip != netip.IPv6Unspecified() && ip.Is4() != advertise.Addr().Is4(): // [::] hears both versions
		differs = "IP version"
	case ip == advertise.Addr() && socket.Port() != advertise.Port():
		differs = "port"
	default:
		return
	}
	c.Logger.Warn("Advertise has another "+differs+" than Listen: peers cannot reach this node unless that address is forwarded to it",
		"advertise", advertise.String(), "listen", socket.String())
}
