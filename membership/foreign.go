package membership

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/transport"
)

// maxForeign bounds the addresses that are remembered. Seeds may name others again and
// again.
const maxForeign = 64

// foreigners are nodes that this one was to join and that have another secret, or another
// name of the cluster. Without a word about them a node with a wrong secret would just seem
// to be alone.
type foreigners struct {
	logs *logs

	mu      sync.Mutex                   // guards all below
	at      map[netip.AddrPort]time.Time // when it was met last
	reasons map[netip.AddrPort]string    // why it refuses; "" if the reason is unknown
	unasked map[netip.AddrPort]bool      // it has refused a dial since it was last asked why
	logged  map[netip.AddrPort]string    // the reason last logged; kept until a dial succeeds
}

// note records whether a dial of addr was refused. The next round of the seeker logs it.
func (f *foreigners) note(addr netip.AddrPort, foreign bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !foreign {
		f.forget(addr)
	} else if f.remember(addr) {
		f.unasked[addr] = true
	}
}

// admitted records a successful dial, so that a later refusal is logged again.
func (f *foreigners) admitted(addr netip.AddrPort) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.logged, addr)
}

// noteBeacon records a beacon that does not open. Its sender cannot be asked why: the port that it
// listens on is inside the beacon.
func (f *foreigners) noteBeacon(from netip.AddrPort) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.remember(from) {
		f.report(from, "")
	}
}

// remember reports whether there was room for addr. f.mu is held.
func (f *foreigners) remember(addr netip.AddrPort) bool {
	if f.reasons == nil {
		f.reasons, f.unasked = map[netip.AddrPort]string{}, map[netip.AddrPort]bool{}
	}
	if _, known := f.at[addr]; !known && len(f.at) >= maxForeign {
		for other, met := range f.at {
			if gone(other, met) {
				f.forget(other)
			}
		}
		if len(f.at) >= maxForeign {
			return false
		}
	}
	f.at[addr] = time.Now()
	return true
}

// forget drops addr. f.mu is held.
func (f *foreigners) forget(addr netip.AddrPort) {
	delete(f.at, addr)
	delete(f.reasons, addr)
	delete(f.unasked, addr)
}

// report logs a foreigner once, and again if the reason changes. f.mu is held.
func (f *foreigners) report(addr netip.AddrPort, reason string) {
	_, known := f.at[addr]
	if before, logged := f.reasons[addr]; !known || logged && (reason == "" || reason == before) {
		return
	}
	f.reasons[addr] = reason
	// A dial that times out between two refusals is no reason to log the second.
	if before, logged := f.logged[addr]; logged && (reason == "" || reason == before) {
		return
	}
	if f.logged == nil || len(f.logged) > maxForeign {
		f.logged = map[netip.AddrPort]string{}
	}
	f.logged[addr] = reason
	reason = cmp.Or(reason, "has another secret or cluster name than this one")
	f.logs.say(line{level: slog.LevelWarn, text: fmt.Sprintf("the node at %v %s: the two nodes refuse each other", addr, reason)})
}

// explainer is a wire that can ask a node why it refuses this one.
type explainer interface {
	ExplainRefusal(ctx context.Context, addr netip.AddrPort) string
}

var _ explainer = (*transport.Transport)(nil)

// explain asks the nodes that have refused a dial for the reason, and logs it.
func (f *foreigners) explain(ctx context.Context, w wire) {
	f.mu.Lock()
	addrs := slices.Collect(maps.Keys(f.unasked))
	clear(f.unasked)
	f.mu.Unlock()
	var wg sync.WaitGroup
	for _, addr := range addrs {
		wg.Go(func() {
			reason := ""
			if e, ok := w.(explainer); ok {
				reason = e.ExplainRefusal(ctx, addr)
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			f.report(addr, reason)
		})
	}
	wg.Wait()
}

// gone reports whether nothing was heard of a foreigner for so long that it may be none any more:
// one whose beacons were heard is never dialed, and would be one for ever.
func gone(_ netip.AddrPort, met time.Time) bool { return time.Since(met) > keepAnswer }

// Foreign returns the addresses that this node was to join and where a node has another
// secret or another name of the cluster.
func (l *List) Foreign() []netip.AddrPort {
	f := &l.port.foreign
	f.mu.Lock()
	defer f.mu.Unlock()
	now := maps.Clone(f.at)
	maps.DeleteFunc(now, gone)
	return slices.SortedFunc(maps.Keys(now), netip.AddrPort.Compare)
}

// ForeignReason says what differs at an address that [List.Foreign] returns, as in "has a different
// secret", or returns "" if that is not known.
func (l *List) ForeignReason(addr netip.AddrPort) string {
	f := &l.port.foreign
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reasons[addr]
}
