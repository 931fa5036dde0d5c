package membership

import (
	"net/netip"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/lag"
)

// ackMemory is how long an answer counts as proof that packets pass: one to two such periods.
const ackMemory = 30 * time.Second

// recentAcks remembers the addresses that have answered a ping with a packet, in time or not. If a probe
// of such a peer fails, one of the two nodes was slow, and the network between them is not at fault.
type recentAcks struct {
	mu                sync.Mutex
	began             time.Time // of the current period
	current, previous map[netip.AddrPort]bool
}

// note takes any incoming packet.
func (a *recentAcks) note(packet []byte, from netip.AddrPort) {
	if first := firstMessage(packet); len(first) == 0 || first[0] != wireAck {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.age()
	a.current[from] = true
}

func (a *recentAcks) has(addr netip.AddrPort) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.age()
	return a.current[addr] || a.previous[addr]
}

// age starts a new period when one is due. a.mu is held.
func (a *recentAcks) age() {
	elapsed := time.Since(a.began)
	if elapsed < ackMemory {
		return
	}
	a.began, a.previous, a.current = time.Now(), a.current, map[netip.AddrPort]bool{}
	if elapsed >= 2*ackMemory {
		a.previous = nil
	}
}

// onlySlow reports whether scheduling delay, here or at the peer, explains why its probes have failed.
func (l *List) onlySlow(gossipName string) bool {
	if own, _ := l.port.wire.SchedulingDelay(); own >= lag.Noticeable {
		return true
	}
	peer, err := incarnationOf(gossipName)
	if err != nil {
		return false
	}
	addr, _, ok := l.Lookup(peer.name)
	return ok && l.port.acks.has(addr)
}
