package membership

import (
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// maxForeign bounds the addresses that are remembered. Seeds may name others again and
// again.
const maxForeign = 64

// foreigners are nodes that this one was to join and that have another secret, or another
// name of the cluster. Without a word about them a node with a wrong secret would just seem
// to be alone.
type foreigners struct {
	logs *logs

	mu sync.Mutex                   // guards at
	at map[netip.AddrPort]time.Time // when it was met last
}

// note keeps who was met at an address, and says it once.
func (f *foreigners) note(addr netip.AddrPort, foreign bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !foreign {
		delete(f.at, addr)
		return
	}
	_, said := f.at[addr]
	if !said && len(f.at) >= maxForeign {
		maps.DeleteFunc(f.at, gone)
	}
	if !said && len(f.at) >= maxForeign {
		return
	}
	if f.at[addr] = time.Now(); !said {
		f.logs.say(line{level: slog.LevelWarn, text: fmt.Sprintf("the node at %v has another secret or cluster name than this one: neither lets the other in", addr)})
	}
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
