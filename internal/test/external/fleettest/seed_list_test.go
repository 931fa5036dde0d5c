package fleettest

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
)

// seedList is a headless service: it lists the addresses of the pods, ready or not.
type seedList struct {
	mu     sync.Mutex
	listed []netip.AddrPort
	frozen map[netip.AddrPort]bool // the answer while the list is stale, or nil
}

func (l *seedList) set(addr string, listed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := netip.MustParseAddrPort(addr)
	if l.listed = slices.DeleteFunc(l.listed, func(a netip.AddrPort) bool { return a == at }); listed {
		l.listed = append(l.listed, at)
	}
}

// freeze makes the list repeat its current answer until thaw.
func (l *seedList) freeze() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.frozen = map[netip.AddrPort]bool{}
	for _, at := range l.listed {
		l.frozen[at] = true
	}
}

func (l *seedList) thaw() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.frozen = nil
}

func (l *seedList) Discover(context.Context) ([]netip.AddrPort, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.frozen != nil {
		return slices.Collect(maps.Keys(l.frozen)), nil
	}
	return slices.Clone(l.listed), nil
}
