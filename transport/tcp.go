package transport

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/quic-go/quic-go"

	"github.com/clatter-go/clatter/transport/internal/tunnel"
)

// TCP configures the use of TCP. The zero value uses none.
//
// Each QUIC connection gets a TCP connection of its own, and so does the gossip to each peer, so that
// a large transfer delays no heartbeat. TLS with the node's identity authenticates each of them.
type TCP struct {
	// Listener accepts connections at the advertised address. The node relays those that name another
	// member. The Transport owns it from New on, also if New fails.
	Listener net.Listener
	// Dial makes this node reach peers over TCP. It still answers what arrives over UDP.
	Dial bool
	// Relayed, with Dial, reaches members through the nodes that were dialed by address, and not at their
	// advertised addresses. It is for clients that do not gossip.
	Relayed bool
}

// TCPStats describes a node's TCP connections.
type TCPStats struct {
	Open    int    // authenticated, both dialed and accepted
	Refused uint64 // so far, for failed authentication or at a limit
}

const (
	// maxTunnels is the number of open tunnels at which further ones are refused. Those of relays do not
	// count, and clients use at most maxClients, so that members keep theirs.
	maxTunnels = 2*maxConnections + maxClients
	// maxRelayed is the same for the tunnels of relays, which only clients ask for.
	maxRelayed = 2 * maxClients
)

// tunnels is the state of a Transport's TCP connections.
type tunnels struct {
	ctx    context.Context // ends in Close, after the QUIC connections have sent their last packets
	cancel context.CancelFunc

	pending tunnel.PendingSet
	door    door
	open    atomic.Int64
	relayed atomic.Int64 // those of open that belong to relays
	refused atomic.Uint64

	mu     sync.Mutex
	gossip map[netip.AddrPort]chan []byte // packets that wait for each peer
	relays []netip.AddrPort               // see TCP.Relayed; the preferred one first
}

// TCPStats returns the current counts.
func (t *Transport) TCPStats() TCPStats {
	return TCPStats{Open: int(t.tcp.open.Load()), Refused: t.tcp.refused.Load()}
}

// DialsTCP returns [TCP].Dial.
func (t *Transport) DialsTCP() bool { return t.cfg.TCP.Dial }

func (c *TCP) closeListener() {
	if c.Listener != nil {
		_ = c.Listener.Close()
	}
}

// background is spawn for a caller that does not hold t.mu.
func (t *Transport) background(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.spawn(f)
}

func (t *Transport) runTunnel(c *tunnel.Conn) {
	t.tcp.open.Add(1)
	defer t.tcp.open.Add(-1)
	c.Run(t.tcp.ctx, t.id)
}

// endpoint returns QUIC on a socket that serves one connection, and the function that closes both.
func endpoint(socket net.PacketConn) (q *quic.Transport, release func()) {
	q, _ = startQUIC(socket, struct{ net.PacketConn }{socket}, func(conn net.PacketConn) *quic.Transport { return &quic.Transport{Conn: conn} })
	return q, func() { _, _ = socket.Close(), q.Close() }
}

// forward passes the datagrams of c to send until c ends.
func forward(c *tunnel.Conn, send func([]byte)) {
	for {
		datagram, err := c.Receive()
		if err != nil {
			return
		}
		send(datagram)
	}
}
