package membership

import (
	"net/netip"
	"slices"
)

// resolvedSeeds returns the seeds as their sources gave them.
func (l *List) resolvedSeeds() []netip.AddrPort {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.seeds)
}

// effectiveSeeds returns the seeds, with the node's advertised address in place of those that stand for the node
// itself. l.mu is held.
func (l *List) effectiveSeeds() []netip.AddrPort {
	seeds := slices.Clone(l.seeds)
	replaced := false
	for i, seed := range seeds {
		if l.standsForSelf(seed) {
			seeds[i], replaced = l.self.Addr, true
		}
	}
	if replaced {
		slices.SortFunc(seeds, netip.AddrPort.Compare)
	}
	return slices.Compact(seeds)
}

// standsForSelf reports whether a seed is this machine's own name, which Debian and Ubuntu resolve to 127.0.1.1 while
// other machines get its real address. Another process may listen there, so the seed must have been dialed, and
// nothing else may ever have answered. l.mu is held.
func (l *List) standsForSelf(seed netip.AddrPort) bool {
	own := l.self.Addr
	if !seed.Addr().IsLoopback() || own.Addr().IsLoopback() || seed.Port() != own.Port() {
		return false
	}

	l.tracer.mu.Lock()
	defer l.tracer.mu.Unlock()
	t := l.tracer.traces[seed]
	return t != nil && !t.others
}
