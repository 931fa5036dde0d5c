// Package tunnel carries datagrams over a TLS connection. Each frame is
//
//	type (1) | length (2) | payload
//
// The dialer sends one request, and the acceptor one reply. After that both send datagrams, and
// proofs of their current secrets, which also keep the connection alive. Unknown frames are skipped.
package tunnel

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
)

// Frame types.
const (
	frameDatagram byte = iota + 1
	frameProof

	RequestQUIC   // for one QUIC connection with the member that the payload names, or else with the acceptor
	RequestGossip // for gossip packets to the acceptor

	ReplyOK
	ReplyFailed  // the payload says why
	ReplyRefused // the acceptor and the named member do not accept each other's identity
)

const (
	// MaxPayload is the size limit of a frame's payload.
	MaxPayload = 2048
	headerSize = 3

	// maxQueued is how many bytes may wait to be written. Further datagrams are dropped, as by a router,
	// which makes QUIC slow down.
	maxQueued = 256 << 10

	// A connection ends after maxMissed ticks in a row without a frame or without a valid proof.
	tickEvery = 2 * time.Second
	maxMissed = 5

	// linger is how long each step of an orderly close may take.
	linger = 500 * time.Millisecond
)

// Secrets makes and checks proofs that an end holds one of the cluster's current secrets.
type Secrets interface {
	Prove(cs tls.ConnectionState, dialed bool) ([]byte, error)
	Trusts(cs tls.ConnectionState, dialed bool, proofs []byte) bool
}

// Conn is one end of a tunnel. After the request and the reply, one goroutine calls Run, one calls
// Receive until it fails, and any may call Send and Close.
type Conn struct {
	tls    *tls.Conn
	dialed bool
	in     *bufio.Reader

	heard atomic.Bool            // a frame has come since the last tick
	proof atomic.Pointer[[]byte] // the peer's latest

	closing    context.Context
	close      context.CancelFunc
	reading    context.Context // ends when Receive has failed
	endReading context.CancelFunc
	wake       wait.Signal

	mu     sync.Mutex
	queued []byte
}

// New returns an end of a tunnel over c. dialed says whether it is the TLS client.
func New(c *tls.Conn, dialed bool) *Conn {
	t := &Conn{tls: c, dialed: dialed, in: bufio.NewReaderSize(c, 2*MaxPayload), wake: wait.NewSignal()}
	t.closing, t.close = context.WithCancel(context.Background())
	t.reading, t.endReading = context.WithCancel(context.Background())
	t.proof.Store(new([]byte))
	return t
}

func appendFrame(b []byte, typ byte, payload []byte) []byte {
	return append(binary.BigEndian.AppendUint16(append(b, typ), uint16(len(payload))), payload...)
}

// WriteFrame writes the request or the reply. A long text is truncated.
func (c *Conn) WriteFrame(typ byte, text string) error {
	_, err := c.tls.Write(appendFrame(nil, typ, []byte(text[:min(len(text), MaxPayload)])))
	return err
}

// ReadFrame reads the next frame. The payload is valid until the next read.
func (c *Conn) ReadFrame() (typ byte, payload []byte, err error) {
	header, err := c.in.Peek(headerSize)
	if err != nil {
		return 0, nil, err
	}
	size := int(binary.BigEndian.Uint16(header[1:]))
	if size > MaxPayload {
		return 0, nil, fmt.Errorf("frame of %d bytes: the limit is %d", size, MaxPayload)
	}
	frame, err := c.in.Peek(headerSize + size)
	if err != nil {
		return 0, nil, err
	}
	_, err = c.in.Discard(len(frame))
	return frame[0], frame[headerSize:], err
}

// Receive returns the next datagram, which is valid until the next call. An error closes the tunnel.
func (c *Conn) Receive() ([]byte, error) {
	for {
		typ, payload, err := c.ReadFrame()
		if err != nil {
			c.endReading()
			c.close()
			return nil, err
		}
		c.heard.Store(true)
		switch typ {
		case frameDatagram:
			return payload, nil
		case frameProof:
			c.proof.Store(new(bytes.Clone(payload)))
		}
	}
}

// Send queues a copy of a datagram, or drops it if there is no room. It never blocks.
func (c *Conn) Send(datagram []byte) {
	c.mu.Lock()
	if len(c.queued) < maxQueued && len(datagram) <= MaxPayload {
		c.queued = appendFrame(c.queued, frameDatagram, datagram)
	}
	c.mu.Unlock()
	c.wake.Notify()
}

// Close makes Run write what is queued and return. It does not wait.
func (c *Conn) Close() { c.close() }

// Done is closed when the tunnel begins to close.
func (c *Conn) Done() <-chan struct{} { return c.closing.Done() }

// Run writes until the tunnel is closed or ctx ends, and then closes the socket.
func (c *Conn) Run(ctx context.Context, secrets Secrets) {
	defer context.AfterFunc(ctx, c.close)()
	state, proofs, written := c.tls.ConnectionState(), make(chan []byte, 1), make(chan struct{})
	go func() {
		defer close(written)
		defer c.close()
		c.write(proofs)
	}()
	c.supervise(state, secrets, proofs)
	c.close()
	// Closing a socket with unread data resets the connection. That may discard the last datagrams, and
	// some port forwarders exit on it.
	await(written)
	await(c.reading.Done())
	_ = c.tls.NetConn().Close()
	<-written
}

func await(done <-chan struct{}) {
	select {
	case <-done:
	case <-time.After(linger):
	}
}

// supervise sends proofs. It returns when the tunnel closes, or the peer is silent or no longer trusted.
func (c *Conn) supervise(state tls.ConnectionState, secrets Secrets, proofs chan<- []byte) {
	tick := time.NewTicker(tickEvery)
	defer tick.Stop()
	for missed := 0; missed < maxMissed; {
		select {
		case <-tick.C:
		case <-c.Done():
			return
		}
		missed++
		if c.heard.Swap(false) && secrets.Trusts(state, c.dialed, *c.proof.Load()) {
			missed = 0
		}
		proof, _ := secrets.Prove(state, c.dialed) // an empty one still keeps the connection alive
		select {
		case proofs <- proof:
		default:
		}
	}
}

// write sends everything that was queued during the previous write in one piece.
func (c *Conn) write(proofs <-chan []byte) {
	var batch []byte
	for last := false; !last; {
		var extra []byte
		select {
		case <-c.wake:
		case proof := <-proofs:
			extra, batch = appendFrame(nil, frameProof, proof), nil // an idle tunnel keeps no large buffers
		case <-c.Done():
			last = true
		}
		c.mu.Lock()
		batch, c.queued = append(c.queued, extra...), batch[:0]
		c.mu.Unlock()
		if _, err := c.tls.Write(batch); err != nil {
			return
		}
	}
	_ = c.tls.CloseWrite()
}

// ErrLost is what reading a [Socket] returns once its tunnel has ended.
var ErrLost = errors.New("the TCP connection has ended")

// Socket is a tunnel as the packet connection of one QUIC connection. It has no deadlines: Close ends
// a read.
type Socket struct {
	conn    *Conn
	remote  net.Addr
	closed  context.Context
	release context.CancelFunc
}

// Socket returns a packet connection whose datagrams all come from remote.
func (c *Conn) Socket(remote net.Addr) *Socket {
	s := &Socket{conn: c, remote: remote}
	s.closed, s.release = context.WithCancel(context.Background())
	return s
}

// ReadFrom delays an error, so that QUIC first processes the last datagram, which says why the peer closed.
func (s *Socket) ReadFrom(b []byte) (int, net.Addr, error) {
	datagram, err := s.conn.Receive()
	if err == nil {
		return copy(b, datagram), s.remote, nil
	}
	await(s.closed.Done())
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) {
		return 0, nil, ErrLost
	}
	return 0, nil, fmt.Errorf("%w: %v", ErrLost, err) // QUIC would read again after a wrapped timeout
}

// WriteTo sends to the other end, whatever the address.
func (s *Socket) WriteTo(b []byte, _ net.Addr) (int, error) {
	s.conn.Send(b)
	return len(b), nil
}

// Close closes the tunnel.
func (s *Socket) Close() error {
	s.release()
	s.conn.Close()
	return nil
}

// LocalAddr returns the TCP address in the type that QUIC expects.
func (s *Socket) LocalAddr() net.Addr {
	local, _ := s.conn.tls.LocalAddr().(*net.TCPAddr)
	return net.UDPAddrFromAddrPort(local.AddrPort())
}

func (*Socket) SetDeadline(time.Time) error      { return nil }
func (*Socket) SetReadDeadline(time.Time) error  { return nil }
func (*Socket) SetWriteDeadline(time.Time) error { return nil }
