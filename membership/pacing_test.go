package membership

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport"
)

// trafficCounts is what the nodes of a test have sent.
type trafficCounts struct {
	mu                 sync.Mutex
	news, other        int // packets
	dialing, mostDials int // handshakes with members
}

func (c *trafficCounts) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *trafficCounts) observe(cfg *nodeConfig) {
	cfg.wrap = func(tr *transport.Transport) wire { return countingWire{tr, c} }
}

type countingWire struct {
	*transport.Transport
	counts *trafficCounts
}

func (w countingWire) WritePacket(b []byte, to netip.AddrPort, name string) error {
	w.counts.change(func() {
		if isNews(b) {
			w.counts.news++
		} else {
			w.counts.other++
		}
	})
	return w.Transport.WritePacket(b, to, name)
}

func (w countingWire) DialGossip(ctx context.Context, to netip.AddrPort, name string) (net.Conn, error) {
	if i, err := incarnationOf(name); err == nil && !w.Connected(i.name) {
		c := w.counts
		c.change(func() { c.dialing++; c.mostDials = max(c.mostDials, c.dialing) })
		defer c.change(func() { c.dialing-- })
	}
	return w.Transport.DialGossip(ctx, to, name)
}

func TestNewsIsToldFromProbesAndTheirAnswers(t *testing.T) {
	var sent trafficCounts
	trials(t, 3, func(c trial) time.Duration {
		sent.change(func() {
			require.Positive(c, sent.news, "the joins")
			sent.news, sent.other = 0, 0
		})
		time.Sleep(10 * time.Second)
		sent.change(func() {
			require.Zero(c, sent.news)
			require.Positive(c, sent.other)
		})
		return 0
	}, sent.observe)
}

func TestNewsIsPacedOnlyInALargeCluster(t *testing.T) {
	trials(t, 1, func(c trial) time.Duration {
		n := c.nodes[0]
		for _, want := range []struct {
			members int
			kind    byte
			pause   time.Duration
		}{
			{pacedFrom, wireAlive, 0},
			{pacedMost, wireAck, 0},
			{pacedMost, wireAlive, time.Second / 15},
			{2 * pacedMost, wireSuspect, time.Second / 15},
		} {
			n.List.mu.Lock()
			for boot := uint64(1); len(n.detector.nodes) < want.members-1; boot++ {
				n.detector.gossipAlive(sight{incarnation: incarnation{"other", boot}, up: true}, false, time.Now())
			}
			n.List.mu.Unlock()
			began := time.Now()
			_, err := n.port.WriteToAddress([]byte{want.kind}, peerAddr)
			require.NoError(c, err)
			require.Equal(c, want.pause, time.Since(began), "%+v", want)
		}
		return 0
	})
}

func TestANodeThatSuspectsAllMembersDialsFewAtATime(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	var sent trafficCounts
	trials(t, 10, func(c trial) time.Duration {
		last := 0 // not a seed, which has a connection to everybody
		for i, n := range c.nodes {
			if n.cfg.name > c.nodes[last].cfg.name {
				last = i
			}
		}
		c.nodes[0], c.nodes[last] = c.nodes[last], c.nodes[0]
		crashAll(c.nodes[1:])
		sent.change(func() { sent.mostDials = 0 })
		time.Sleep(10 * time.Second)
		const memberlists = 2 // a probe and a state exchange
		sent.change(func() {
			require.GreaterOrEqual(c, sent.mostDials, maxPingDials)
			require.LessOrEqual(c, sent.mostDials, maxPingDials+memberlists)
		})
		return 0
	}, sent.observe)
}
