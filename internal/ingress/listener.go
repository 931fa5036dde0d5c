// Package ingress bounds the memory and time that clients of a TCP server can take before anything
// has authenticated them.
package ingress

import (
	"net"
	"sync"
	"time"
)

// A client has PieceTime to send or take each PieceSize bytes. So a slow client gets a response of
// any size, and one that has stopped frees its memory.
const (
	PieceSize = 32 << 10
	PieceTime = 30 * time.Second
)

// Limits bounds all connections of a listener together.
type Limits struct {
	Conns int
	Bytes int // received for requests that are not yet answered; see [Answered]
}

// Listener keeps its connections within limits. It makes room by closing one, because a listener that
// stopped accepting would let idle clients keep out a health probe.
type Listener struct {
	net.Listener
	limits Limits
	evicts func()

	mu    sync.Mutex
	conns map[*conn]struct{}
	hosts map[string]int // connections from each
	bytes int
	clock uint64 // orders the uses of connections
}

// Listen applies limits to l. It calls evicted whenever it has closed a connection to make room.
func Listen(l net.Listener, limits Limits, evicted func()) *Listener {
	return &Listener{Listener: l, limits: limits, evicts: evicted, conns: map[*conn]struct{}{}, hosts: map[string]int{}}
}

type conn struct {
	net.Conn
	owner *Listener
	host  string

	// owner.mu guards these.
	bytes int
	used  uint64
}

// Accept returns the next connection. At the limit it closes the longest idle one of the host that has the most.
func (l *Listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: raw, owner: l}
	if addr, ok := raw.RemoteAddr().(*net.TCPAddr); ok {
		c.host = addr.IP.String()
	}
	var victim *conn
	l.mu.Lock()
	if len(l.conns) >= l.limits.Conns {
		victim = l.removeFirst(func(a, b *conn) bool {
			return l.hosts[a.host] > l.hosts[b.host] || (l.hosts[a.host] == l.hosts[b.host] && a.used < b.used)
		})
	}
	l.clock++
	l.conns[c], c.used = struct{}{}, l.clock
	l.hosts[c.host]++
	l.mu.Unlock()
	l.evict(victim)
	return c, nil
}

// removeFirst removes and returns the first connection in the given order. l.mu is held.
func (l *Listener) removeFirst(before func(a, b *conn) bool) (first *conn) {
	for c := range l.conns {
		if first == nil || before(c, first) {
			first = c
		}
	}
	l.remove(first)
	return first
}

// remove may be repeated. l.mu is held.
func (l *Listener) remove(c *conn) {
	if _, open := l.conns[c]; !open {
		return
	}
	delete(l.conns, c)
	l.bytes, c.bytes = l.bytes-c.bytes, 0
	l.hosts[c.host]--
	if l.hosts[c.host] == 0 {
		delete(l.hosts, c.host)
	}
}

func (l *Listener) evict(c *conn) {
	if c != nil {
		_ = c.Conn.Close() // its server may have closed it
		l.evicts()
	}
}

// Read counts what it returns. Beyond the limit it closes the connection that has sent the most.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n == 0 {
		return n, err
	}
	l := c.owner
	var victim *conn
	l.mu.Lock()
	if _, open := l.conns[c]; open {
		l.clock++
		c.bytes, l.bytes, c.used = c.bytes+n, l.bytes+n, l.clock
		if l.bytes > l.limits.Bytes { // the victim has at least n bytes, so one is enough
			victim = l.removeFirst(func(a, b *conn) bool { return a.bytes > b.bytes })
		}
	}
	l.mu.Unlock()
	l.evict(victim)
	return n, err
}

// Write closes the connection if the client does not take a piece in time. It uses a timer, which
// leaves the deadlines to the server.
func (c *conn) Write(b []byte) (int, error) {
	stalled := time.AfterFunc(PieceTime, func() { _ = c.Close() })
	defer stalled.Stop()
	return writePieces(c.Conn.Write, b, func() { stalled.Reset(PieceTime) })
}

// writePieces writes b, and calls next before each piece.
func writePieces(write func([]byte) (int, error), b []byte, next func()) (written int, err error) {
	for first := true; err == nil && (first || written < len(b)); first = false {
		next()
		var n int
		n, err = write(b[written:min(len(b), written+PieceSize)])
		written += n
	}
	return written, err
}

// CloseWrite lets an HTTP server deliver its refusal of a request that it has not read to the end.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

func (c *conn) Close() error {
	c.owner.mu.Lock()
	c.owner.remove(c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}

// Answered stops counting what a connection of a [Listener] has sent so far. Call it between requests.
func Answered(accepted net.Conn) {
	if c, ok := accepted.(*conn); ok {
		c.owner.mu.Lock()
		defer c.owner.mu.Unlock()
		c.owner.bytes, c.bytes = c.owner.bytes-c.bytes, 0
	}
}
