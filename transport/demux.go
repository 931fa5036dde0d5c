package transport

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/quic-go/quic-go"
	"golang.org/x/net/ipv4"

	"github.com/clatter-go/clatter/transport/internal/seal"
)

// quic-go prints to the log of the host, and not to ours, that the system gives a socket less than
// 7 MiB for what was not read yet: on Linux nearly every process that is not root would begin with
// that. As many writes and tasks a second were measured with the little that the system gives. Who
// has set this variable for its own sockets keeps it.
func init() {
	const silence = "QUIC_GO_DISABLE_RECEIVE_BUFFER_WARNING"
	if _, set := os.LookupEnv(silence); !set {
		_ = os.Setenv(silence, "true") // or it is printed
	}
}

// demux puts a filter between the socket and quic-go which takes away what is not
// QUIC. quic-go's own way for that (ReadNonQUICPacket) keeps 32 packets, and loses
// 67 of a burst of 100.
func (t *Transport) demux() net.PacketConn {
	if u, ok := t.cfg.Conn.(*net.UDPConn); ok {
		return &udpFilter{UDPConn: u, batch: ipv4.NewPacketConn(u), t: t}
	}
	return &plainFilter{PacketConn: t.cfg.Conn, t: t}
}

// startQUIC returns the QUIC transport that configure makes for a socket.
//
// quic-go refuses a UDP socket on which it cannot forbid fragments, or ask for ECN marks and local addresses, as in
// gVisor. A node needs none of those, so it then uses plain, which is the same socket with its kind hidden, at the
// cost of batching. refusal says why.
func startQUIC(socket, plain net.PacketConn, configure func(net.PacketConn) *quic.Transport) (q *quic.Transport, refusal error) {
	q = configure(socket)
	if _, ok := socket.(syscall.Conn); !ok {
		return q, nil
	}

	// Only this call sets quic-go up without listening or sending.
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	if _, _, err := q.ReadNonQUICPacket(ended, nil); !errors.Is(err, context.Canceled) {
		return configure(plain), err
	}
	return q, nil
}

// udpFilter stays a *net.UDPConn for quic-go, so that it reads in batches, offloads
// segmentation and marks congestion as on a bare socket.
type udpFilter struct {
	*net.UDPConn
	batch *ipv4.PacketConn
	t     *Transport

	// What follows belongs to quic-go's only reader.
	fullReads int
	coalesced *coalesced // nil until the socket has been busy, because its buffers are large
}

// busyReads is after how many full batches a socket counts as busy.
const busyReads = 16

// read reads from the socket, and switches a busy one to coalesced datagrams.
func (f *udpFilter) read(ms []ipv4.Message, flags int) (int, error) {
	if f.coalesced != nil {
		return f.coalesced.ReadBatch(ms, flags)
	}
	n, err := f.batch.ReadBatch(ms, flags)
	if n == len(ms) {
		if f.fullReads++; f.fullReads == busyReads && receiveCoalesced(f.UDPConn) {
			f.coalesced = newCoalesced(f.batch)
		}
	}
	return n, err
}

// ReadBatch is preferred by quic-go where the system has recvmmsg.
func (f *udpFilter) ReadBatch(ms []ipv4.Message, flags int) (int, error) {
	for {
		// A batch that held nothing but gossip is not handed on as an empty one, which no socket
		// ever returns: it reads again.
		f.awaitPacket()
		n, err := f.read(ms, flags)
		if err != nil && f.t.readsOn(err) {
			continue
		}
		if err != nil || n == 0 {
			return n, err
		}
		if kept := f.keep(ms[:n]); kept > 0 {
			return kept, nil
		}
	}
}

// keep moves the QUIC packets of a batch to its front. They are copied, because
// quic-go pairs each message with the buffer it came with.
func (f *udpFilter) keep(ms []ipv4.Message) int {
	kept := 0
	for i := range ms {
		m := &ms[i]
		if f.t.take(m.Buffers[0][:m.N], m.Addr) {
			continue
		}
		if i != kept {
			k := &ms[kept]
			copy(k.Buffers[0], m.Buffers[0][:m.N])
			// The control messages move too, or a packet would be taken for one that came to
			// another local address or with another ECN mark.
			copy(k.OOB, m.OOB[:m.NN])
			k.N, k.NN, k.Addr, k.Flags = m.N, m.NN, m.Addr, m.Flags
		}
		kept++
	}
	return kept
}

// ReadFrom is what quic-go uses elsewhere.
func (f *udpFilter) ReadFrom(b []byte) (int, net.Addr, error) {
	return f.t.readQUIC(f.UDPConn, b)
}

// WriteMsgUDP is what quic-go sends with where it reads in batches.
func (f *udpFilter) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (int, int, error) {
	followRoutes(oob, to)
	n, oobn, err := f.UDPConn.WriteMsgUDP(b, oob, to)
	f.t.noteHandshakeSend(b, to, err)
	if f.t.lost(b, err) {
		return len(b), len(oob), nil
	}
	return n, oobn, err
}

// WriteTo is what it sends with elsewhere.
func (f *udpFilter) WriteTo(b []byte, to net.Addr) (int, error) {
	return f.t.writeQUIC(f.UDPConn, b, to)
}

// plainFilter is for a connection that is not a *net.UDPConn, or whose options quic-go cannot set.
type plainFilter struct {
	net.PacketConn
	t *Transport
}

func (f *plainFilter) ReadFrom(b []byte) (int, net.Addr, error) {
	return f.t.readQUIC(f.PacketConn, b)
}

// WriteTo sends a packet of quic-go.
func (f *plainFilter) WriteTo(b []byte, to net.Addr) (int, error) {
	return f.t.writeQUIC(f.PacketConn, b, to)
}

func (t *Transport) readQUIC(c net.PacketConn, b []byte) (int, net.Addr, error) {
	for {
		n, from, err := c.ReadFrom(b)
		if err != nil && t.readsOn(err) {
			continue
		}
		if err != nil || !t.take(b[:n], from) {
			return n, from, err
		}
	}
}

const (
	readPause = 10 * time.Millisecond // so that a socket which always fails costs no core
	// What Windows says of each datagram that is longer than the buffer (WSAEMSGSIZE). quic-go knows
	// it, and strangers could make us pause with it.
	tooLong = syscall.Errno(10040)
)

// readsOn tells whether to read again after an error. quic-go ends at the first one, with all
// connections and gossip, and the node would be deaf until its restart; but a network may be down
// for a moment only, or the system out of memory.
func (t *Transport) readsOn(err error) bool {
	if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, tooLong) {
		return false
	}
	t.seen.deaf.Add(1)
	t.noteShortage(err)
	time.Sleep(readPause)
	return true
}

func (t *Transport) writeQUIC(c net.PacketConn, b []byte, to net.Addr) (int, error) {
	n, err := c.WriteTo(b, to)
	t.noteHandshakeSend(b, to, err)
	if t.lost(b, err) {
		return len(b), nil
	}
	return n, err
}

// lost tells whether a packet that could not be sent is one lost on its way, as any may be. quic-go
// ends the connection for it, with all streams and calls, although the system may only be short of
// buffers, or the network be back in a second. If it is not, the connection ends by its idle time.
func (t *Transport) lost(b []byte, err error) bool {
	t.noteShortage(err)
	switch {
	// A long header is of a handshake: who dials learns at once that there is no way.
	case err == nil || len(b) == 0 || b[0] >= 0x80:
		return false
	// All further ones would be lost, too: they are for an interface that is gone, or of a form that the
	// system does not take.
	case errors.Is(err, syscall.ENODEV), errors.Is(err, syscall.EINVAL):
		return false
	// These are for quic-go to know: the packet is too long, or the system cannot cut it up.
	case errors.Is(err, net.ErrClosed), errors.Is(err, syscall.EMSGSIZE), errors.Is(err, tooLong), errors.Is(err, syscall.EIO):
		return false
	}
	t.seen.mute.Add(1)
	return true
}

// take consumes a packet that is not QUIC. It runs on quic-go's only reader, so it
// never waits: opening a seal takes a microsecond, a full queue drops.
func (t *Transport) take(b []byte, from net.Addr) bool {
	switch {
	case len(b) == 0:
		return true
	// RFC 9443: a QUIC packet of version 1 always has the fixed bit 0x40, unless greased,
	// which we do not offer.
	case b[0] >= 0x40:
		return false
	// Nothing is answered to what is of no known kind: an answer would make this node a
	// reflector.
	case b[0] != seal.First:
		t.seen.misfits.Add(1)
		return true
	}
	opened, err := t.gossip.open(b)
	if err != nil {
		t.seen.forged.Add(1)
		return true
	}
	select {
	case t.gossip.packets <- Packet{Data: opened, From: addrPort(from), At: time.Now()}:
	default:
		t.seen.overflow.Add(1)
	}
	return true
}
