package membership

import (
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/transport/memnet"
)

// measuredWire reports the size of every gossip packet.
type measuredWire struct {
	*transport.Transport
	sent func(bytes int)
}

func (w measuredWire) WritePacket(b []byte, to netip.AddrPort, name string) error {
	w.sent(len(b))
	return w.Transport.WritePacket(b, to, name)
}

func TestFullGossipPacketsStayWithinTheLimit(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, mem *memnet.Net) {
		var mu sync.Mutex
		largest := 0
		sent := func(bytes int) {
			mu.Lock()
			defer mu.Unlock()
			largest = max(largest, bytes)
		}
		nodes := group(t, mem, 12, seedsOf(3), func(c *nodeConfig) {
			// Announcements of many sizes fill packets to the last byte.
			c.Labels = map[string]string{"k": strings.Repeat("v", int(c.Seed*c.Seed))}
			c.wrap = func(tr *transport.Transport) wire { return measuredWire{tr, sent} }
		})
		for round := range 40 {
			for i, n := range nodes {
				n.Note(Note{Term: 1 << ((round*7 + i*round) % 64)})
			}
			time.Sleep(100 * time.Millisecond)
		}
		stopAll(nodes...)
		mu.Lock()
		defer mu.Unlock()
		require.LessOrEqual(t, largest, transport.MaxPacket)
		require.Greater(t, largest, transport.MaxPacket-maxMeta, "no packet was full")
	})
}
