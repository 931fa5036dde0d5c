package matrix

import (
	"net"
	"time"

	"github.com/clatter-go/clatter/internal/test/kit/lagtest"
)

// lateBy is the scheduling delay that 32 computing goroutines cause on two processors.
const lateBy = 300 * time.Millisecond

func init() {
	column(condition{name: "late_nodes", allVote: true, late: true, run: func(c *cell) {
		c.startAll()
		c.lead(c.core)
		c.warmUp()
		c.allow(timeouts...) // calls are slow, but no lease may be lost
		for _, h := range c.home() {
			h.load.Set(lateBy)
		}
		c.work(30 * time.Second)
		// The leader's own delay no longer explains why its followers answer late.
		c.core.load.Set(0)
		c.work(15 * time.Second)
		c.a.load.Set(0)
		c.b.load.Set(0)
	}})
}

// listen opens the sockets of a host, which are late by its load if it has one.
func listen(open func(string) (net.PacketConn, error), load *lagtest.Load) func(string) (net.PacketConn, error) {
	return func(addr string) (net.PacketConn, error) {
		conn, err := open(addr)
		if err != nil || load == nil {
			return conn, err
		}
		return load.Wrap(conn), nil
	}
}
