package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/transport"
)

// wire is what of a transport.Transport carries gossip.
type wire interface {
	lag.Source
	Self() transport.Peer
	SetGossipName(name string)
	WritePacket(b []byte, to netip.AddrPort, name string) error
	Packets() <-chan transport.Packet
	DialGossip(ctx context.Context, to netip.AddrPort, name string) (net.Conn, error)
	Connected(name string) bool
	GossipConns() <-chan net.Conn
}

// port lets memberlist speak over the gossip port of a transport. Its Shutdown ends
// what it started and leaves the shared socket open.
type port struct {
	wire    wire
	ctx     context.Context
	cancel  context.CancelFunc
	packets chan *memberlist.Packet
	streams chan net.Conn
	// patient is how long a join by address may dial, in ns; 0 is as long as memberlist says.
	patient atomic.Int64
	wg      sync.WaitGroup

	foreign foreigners
	load    load
	acks    recentAcks

	// shuns, expects, pace and skips are the methods of List. They are replaced before memberlist starts.
	shuns   func(gossipName string, addr netip.AddrPort) bool
	expects func(addr netip.AddrPort, met transport.Peer) bool
	pace    func(packet []byte)
	skips   func(packet []byte) bool

	// answered is given the answers to the detector's pings.
	answered atomic.Pointer[func(seq uint32)]

	mu    sync.Mutex // guards conns and ended
	conns map[*gossipConn]struct{}
	ended bool
}

var _ memberlist.NodeAwareTransport = (*port)(nil)

// newPort starts to take packets and streams from the transport. They wait until
// memberlist takes them.
func newPort(w wire, l *logs) *port {
	p := &port{
		foreign: foreigners{logs: l, at: map[netip.AddrPort]time.Time{}},
		wire:    w,
		load:    load{w},
		shuns:   func(string, netip.AddrPort) bool { return false },
		expects: func(netip.AddrPort, transport.Peer) bool { return true },
		pace:    func([]byte) {},
		skips:   func([]byte) bool { return false },
		packets: make(chan *memberlist.Packet, 256),
		streams: make(chan net.Conn),
		conns:   map[*gossipConn]struct{}{},
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.wg.Go(p.receive)
	p.wg.Go(p.accept)
	return p
}

// receive hands packets on. memberlist must never hold up the reader of the socket:
// what it does not take in time is lost, as on any network.
func (p *port) receive() {
	for {
		select {
		case in, open := <-p.wire.Packets():
			if !open {
				return
			}
			p.acks.note(in.Data, in.From)
			// Before the queue, so that a memberlist that is behind costs no answer. It ignores these.
			if answered := p.answered.Load(); answered != nil {
				acksIn(in.Data, *answered)
			}
			// memberlist would fill its answer with news, which costs many times as much.
			if ack, to := ackFor(in.Data); ack != nil && p.load.delay() > 0 && !p.shuns(to.address().Name, to.addr) {
				_ = p.wire.WritePacket(ack, to.addr, to.address().Name) // a loss like any other
				continue
			}
			out := &memberlist.Packet{Buf: in.Data, From: net.UDPAddrFromAddrPort(in.From), Timestamp: in.At}
			select {
			// Lost beyond 256, and not queued: memberlist that is a second behind would act
			// on news of a second ago, and suspect whoever has answered since.
			case p.packets <- out:
			default:
			}
		case <-p.ctx.Done():
			return
		}
	}
}

// accept hands streams on. They do wait for memberlist, since a stream that is lost costs
// an exchange of states.
func (p *port) accept() {
	for {
		select {
		case c, open := <-p.wire.GossipConns():
			if !open {
				return
			}
			select {
			// A stream is tracked before memberlist has it, or Shutdown could miss it.
			case p.streams <- p.track(c):
			case <-p.ctx.Done():
				c.Close()
				return
			}
		case <-p.ctx.Done():
			return
		}
	}
}

// FinalAdvertiseAddr is where others find this node, whatever memberlist was configured
// with.
func (p *port) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	a := p.wire.Self().Addr
	return a.Addr().AsSlice(), int(a.Port()), nil
}

func (p *port) PacketCh() <-chan *memberlist.Packet { return p.packets }
func (p *port) StreamCh() <-chan net.Conn           { return p.streams }

// WriteToAddress sends one packet. Apart from errSkipped, it reports only that the own host refused it, as
// *net.OpError of a udp write: memberlist tests the error by type, and any other one
// makes it drop the probe without suspecting the peer. A peer whose death shows up
// as such an error would be held alive for ever.
func (p *port) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	addr, err := netip.ParseAddrPort(to.Addr)
	if err != nil || to.Name == "" {
		return time.Now(), nil // a packet is sealed for a name; memberlist names all it writes to
	}
	if p.shuns(to.Name, addr) {
		return time.Now(), nil
	}
	if p.skips(b) {
		return time.Now(), errSkipped
	}
	// Sealed for the name, which contains the boot: the packet is of no use to a node that has
	// taken over the address.
	err = p.wire.WritePacket(b, addr, to.Name)
	p.pace(b)
	if refused, ok := err.(*net.OpError); ok && refused.Net == "udp" && refused.Op == "write" {
		return time.Now(), refused
	}
	return time.Now(), nil
}

// WriteTo has no name to seal a packet for, so nothing is sent. memberlist does not call
// it where there is WriteToAddress.
func (p *port) WriteTo(b []byte, addr string) (time.Time, error) {
	return p.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// DialAddressTimeout opens a stream to a node. Without a name, which is a join, the
// patience of the join bounds it too, unless this process is short of CPU.
func (p *port) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	addr, err := netip.ParseAddrPort(to.Addr)
	if err != nil {
		return nil, err
	}
	if p.shuns(to.Name, addr) {
		return nil, fmt.Errorf("node %s at %v belongs to another cluster", to.Name, addr)
	}
	ctx, cancel := context.WithTimeout(p.ctx, timeout)
	defer cancel()
	// Only joins are by address alone. A dial to a named node is an exchange with a member, for
	// which memberlist's own limit is right.
	if limit := time.Duration(p.patient.Load()); to.Name == "" && limit > 0 {
		defer time.AfterFunc(limit, func() {
			if p.load.delay() == 0 { // otherwise the answer may only be waiting for a processor
				cancel()
			}
		}).Stop()
	}
	c, err := p.wire.DialGossip(ctx, addr, to.Name)
	if errors.Is(err, context.Canceled) && p.ctx.Err() == nil { // the patience of the join has run out
		err = fmt.Errorf("dial %v: %w", addr, context.DeadlineExceeded)
	}
	// Another node of ours may have taken over the address of a dead member.
	var ours interface{ Met() string }
	p.foreign.note(addr, errors.Is(err, transport.ErrIdentity) && !errors.As(err, &ours))
	if err != nil {
		return nil, err
	}
	p.foreign.admitted(addr)
	if met := peerOf(c); to.Name == "" && !p.expects(addr, met) {
		return nil, errors.Join(fmt.Errorf("the address %v of a failed member belongs to %s, which is not a member", addr, met.Name), c.Close())
	}
	return p.track(c), nil
}

func (p *port) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return p.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// Shutdown is called by memberlist. It ends dials and open streams too, so that no
// exchange of a closed list lives on until its timeout.
func (p *port) Shutdown() error {
	// Taken out under the lock and closed without it: closing calls back into Close below,
	// which takes the lock.
	p.mu.Lock()
	p.ended = true
	open := p.conns
	p.conns = nil
	p.mu.Unlock()
	p.cancel()
	var errs []error
	for c := range open {
		errs = append(errs, c.Conn.Close())
	}
	p.wg.Wait()
	return errors.Join(errs...)
}

// track remembers c until it is closed.
func (p *port) track(c net.Conn) net.Conn {
	g := &gossipConn{Conn: c, port: p}
	p.mu.Lock()
	defer p.mu.Unlock()
	// Shutdown has already gone through the table: nobody would ever close this one.
	if p.ended {
		c.Close()
		return g
	}
	p.conns[g] = struct{}{}
	return g
}

// gossipConn is a stream that Shutdown can end.
type gossipConn struct {
	net.Conn
	port *port
}

// Close ends the stream, for Shutdown too.
func (c *gossipConn) Close() error {
	c.port.mu.Lock()
	delete(c.port.conns, c)
	c.port.mu.Unlock()
	return c.Conn.Close()
}
