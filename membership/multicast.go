package membership

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"golang.org/x/net/ipv4"
)

// lanGroup is where beacons are sent: an address of the range that every organisation may use
// as it likes (RFC 2365), and the port after that of gossip.
var lanGroup = &net.UDPAddr{IP: net.IPv4(239, 77, 66, 1), Port: 7947}

// listInstead is the way out where multicast does not work.
const listInstead = "or replace lan:// in Join with the addresses of the other nodes"

// multicast is the network segments that this machine is on. They may change: each Send looks
// at what there is.
type multicast struct {
	mu     sync.Mutex // guards all below
	in     *net.UDPConn
	out    *net.UDPConn
	opened chan struct{} // closed when in is there, or never will be
	closed bool
}

func newMulticast() *multicast { return &multicast{opened: make(chan struct{})} }

// Send calls out on every segment. One that cannot is an error only if all are.
func (m *multicast) Send(b []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return net.ErrClosed
	}
	ways, err := segments()
	if err == nil {
		err = m.open(&ways[0])
	}
	if err != nil {
		return err
	}
	in, out := ipv4.NewPacketConn(m.in), ipv4.NewPacketConn(m.out)
	var errs []error
	for i := range ways {
		_ = in.JoinGroup(&ways[i], lanGroup) // an error if that was done before
		err := out.SetMulticastInterface(&ways[i])
		if err == nil {
			_, err = m.out.WriteToUDP(b, lanGroup)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", ways[i].Name, err))
		}
	}
	if len(errs) < len(ways) {
		return nil
	}
	return fmt.Errorf("%w; allow multicast to %v, %s", errors.Join(errs...), lanGroup, listInstead)
}

// open makes a socket that sends and one that listens to the group. Both have the multicast
// loopback on, because other nodes may run on this machine.
func (m *multicast) open(first *net.Interface) (err error) {
	if m.out == nil {
		if m.out, err = net.ListenUDP("udp4", nil); err != nil {
			m.out = nil
			return err
		}
	}
	if m.in != nil {
		return nil
	}
	// All programs of a machine that listen to the group hear it: the port is shared.
	if m.in, err = net.ListenMulticastUDP("udp4", first, lanGroup); err != nil {
		m.in = nil
		return err
	}
	// ListenMulticastUDP turns the loopback off, which Windows applies to the socket that receives. After a
	// failure, the nodes of other machines are still heard.
	_ = ipv4.NewPacketConn(m.in).SetMulticastLoopback(true)
	close(m.opened)
	return nil
}

// segments are the interfaces that lead to others; there is at least one. Those from point to point
// lead to one machine, which has an address to dial.
func segments() (ways []net.Interface, err error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	const wanted = net.FlagUp | net.FlagMulticast
	for _, i := range all {
		if i.Flags&wanted == wanted && i.Flags&net.FlagPointToPoint == 0 {
			ways = append(ways, i)
		}
	}
	if len(ways) == 0 {
		return nil, errors.New("no network interface that can multicast is up; connect this machine to the network, " + listInstead)
	}
	return ways, nil
}

// Hear waits for the first Send that finds a network: a laptop may start without one.
func (m *multicast) Hear(buf []byte) (int, netip.Addr, error) {
	<-m.opened
	m.mu.Lock()
	in := m.in
	m.mu.Unlock()
	if in == nil {
		return 0, netip.Addr{}, net.ErrClosed
	}
	n, from, err := in.ReadFromUDPAddrPort(buf)
	return n, from.Addr().Unmap(), err
}

// Close also ends a Hear that still waits for a network.
func (m *multicast) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil
	}
	m.closed = true
	var errs []error
	if m.in == nil {
		close(m.opened)
	} else {
		errs = append(errs, m.in.Close())
	}
	if m.out != nil {
		errs = append(errs, m.out.Close())
	}
	return errors.Join(errs...)
}

// LANAddr returns the address of this machine on the segment that beacons are sent to first.
// Nothing is sent. It fails on a machine that has neither a default route nor one for multicast.
func LANAddr() (netip.Addr, error) { return addrTowards(lanGroup) }

// addrTowards returns the source address of the route to a group.
func addrTowards(group *net.UDPAddr) (netip.Addr, error) {
	conn, err := net.DialUDP("udp4", nil, group)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("find the address on the local network: lan:// needs a route to its multicast group (%w); "+
			"set Advertise to this machine's address on that network, add a default route or one for %v, %s", err, group.IP, listInstead)
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}
