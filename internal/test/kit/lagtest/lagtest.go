// Package lagtest makes a node late in fake time, as a host program that fills its processors does in real time.
package lagtest

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/lag"
)

// backlog is how many packets may wait for the node. More are lost, as in a full socket buffer.
const backlog = 4096

// Load is the scheduling delay of one node. The zero value is an idle host.
type Load struct{ delay atomic.Int64 }

// Set changes the delay from now on.
func (l *Load) Set(delay time.Duration) { l.delay.Store(int64(delay)) }

// SimulatedDelay returns the delay. The node's lag.Meter waits that long in each sample.
func (l *Load) SimulatedDelay() time.Duration { return time.Duration(l.delay.Load()) }

// Wrap returns a socket on which a node reads each packet late by the delay, and measures that delay.
// It takes over conn.
func (l *Load) Wrap(conn net.PacketConn) net.PacketConn {
	c := &lateConn{PacketConn: conn, Load: l, arrived: make(chan packet, backlog), interrupted: make(chan error, 1)}
	c.receiver.Go(c.receive)
	return c
}

type packet struct {
	data []byte
	from net.Addr
	due  time.Time
}

type lateConn struct {
	net.PacketConn
	*Load
	arrived     chan packet
	interrupted chan error // why the socket can no longer be read
	receiver    sync.WaitGroup
}

// receive ends at the first error. Only closing the socket causes one, or the deadline that precedes that.
var _ lag.Simulated = (*lateConn)(nil)

func (c *lateConn) receive() {
	buf := make([]byte, 1<<16)
	for {
		n, from, err := c.PacketConn.ReadFrom(buf)
		if err != nil {
			c.interrupted <- err
			return
		}
		select {
		case c.arrived <- packet{bytes.Clone(buf[:n]), from, time.Now().Add(c.SimulatedDelay())}:
		default:
		}
	}
}

func (c *lateConn) ReadFrom(b []byte) (int, net.Addr, error) {
	var p packet
	var due <-chan time.Time
	for arrived := c.arrived; ; arrived = nil {
		select {
		case err := <-c.interrupted:
			c.interrupted <- err
			return 0, nil, err
		case p = <-arrived:
			if wait := time.Until(p.due); wait > 0 {
				due = time.After(wait)
				continue
			}
		case <-due:
		}
		return copy(b, p.data), p.from, nil
	}
}

func (c *lateConn) Close() error {
	defer c.receiver.Wait()
	return c.PacketConn.Close()
}
