package site

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// Streams have no heartbeat of their own. Each hop probes the next one, and ends the streams of a
// path that has become worse than another. A slow transfer therefore never looks like a failure.
const (
	probeEvery   = 500 * time.Millisecond
	reviewEvery  = 250 * time.Millisecond
	suspectAfter = 2 * time.Second // of silence; streams move if there is a better path
	silentAfter  = 5 * time.Second // of silence; the path is not used
)

// sighting is what was last heard of a site over one path.
type sighting struct {
	heard    time.Time // zero: never
	genesis  uint64
	rtt      time.Duration
	serving  bool // the far gateway is in touch with its leader
	conflict bool // two clusters claim the site's name
	gateways []string
	live     liveSet // sorted only in a summary
}

// rank orders paths from the best to the worst.
type rank uint8

const (
	good rank = iota
	leaderless
	suspect
	unusable
)

func (s *sighting) rank(now time.Time) rank {
	switch silence := now.Sub(s.heard); {
	case s.conflict || silence >= silentAfter:
		return unusable
	case silence >= suspectAfter:
		return suspect
	case !s.serving:
		return leaderless
	}
	return good
}

// path leads to a site through one gateway. For a caller that is a gateway of its own site, and for
// a gateway it is one of the other site.
type path struct {
	sighting
	streams context.Context // ends the streams that use the path; nil until one does
	end     context.CancelFunc
}

func (p *path) endStreams() {
	if p.streams != nil {
		p.end()
		p.streams = nil
	}
}

// paths is a table of paths by site and gateway. The zero value is empty.
type paths struct {
	mu    sync.Mutex
	sites map[string]map[string]*path
}

func (t *paths) set(site, gateway string, s sighting) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sites == nil {
		t.sites = map[string]map[string]*path{}
	}
	if t.sites[site] == nil {
		t.sites[site] = map[string]*path{}
	}
	if t.sites[site][gateway] == nil {
		t.sites[site][gateway] = &path{}
	}
	t.sites[site][gateway].sighting = s
}

// drop removes the paths through a gateway, except those to the sites that keep accepts.
func (t *paths) drop(gateway string, keep func(site string) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for site, all := range t.sites {
		if p := all[gateway]; p != nil && (keep == nil || !keep(site)) {
			p.endStreams()
			delete(all, gateway)
			if len(all) == 0 {
				delete(t.sites, site)
			}
		}
	}
}

// best returns the best sighting of a site. It is a conflict if paths that are not silent lead to
// different clusters.
func best(all map[string]*path, now time.Time) (b sighting) {
	var genesis uint64
	conflict := false
	for _, p := range all {
		if now.Sub(p.heard) < silentAfter {
			conflict = conflict || p.conflict || (genesis != 0 && genesis != p.genesis)
			genesis = p.genesis
		}
		if cmp.Or(cmp.Compare(p.rank(now), b.rank(now)), b.heard.Compare(p.heard)) <= 0 {
			b = p.sighting
		}
	}
	b.conflict = conflict
	return b
}

// rankOf returns the rank of the best path to a site.
func (t *paths) rankOf(site string) rank {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	b := best(t.sites[site], now)
	return b.rank(now)
}

// review ends the streams of every path that is unusable or worse than another to its site.
func (t *paths) review(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, all := range t.sites {
		b := best(all, now)
		for _, p := range all {
			if b.rank(now) == unusable || p.rank(now) > b.rank(now) {
				p.endStreams()
			}
		}
	}
}

// summary returns the best sighting of each site. Its round trip is the shortest of the usable
// paths, and its gateways are those that any path names.
func (t *paths) summary(now time.Time) map[string]sighting {
	t.mu.Lock()
	defer t.mu.Unlock()
	sites := make(map[string]sighting, len(t.sites))
	for site, all := range t.sites {
		b := best(all, now)
		b.gateways, b.live = nil, liveOver(all, b.rank(now), now)
		for _, p := range all {
			if p.rank(now) != unusable {
				b.rtt = min(b.rtt, p.rtt)
			}
			b.gateways = append(b.gateways, p.gateways...)
		}
		slices.Sort(b.gateways)
		b.gateways = slices.Compact(b.gateways)
		sites[site] = b
	}
	return sites
}

var (
	errUnknownSite = errors.New("no gateway knows a site of this name")
	errSilent      = errors.New("none of its gateways answers")
	errConflict    = errors.New("two different clusters claim this name: correct Config.Site on the gateways of one")
)

// pick chooses among the best paths to a site: the one through prefer, or else one at random. It
// uses the one through avoid only if no other is as good. streams ends when the path should be left.
func (t *paths) pick(site, prefer, avoid string) (gateway string, streams context.Context, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, all := time.Now(), t.sites[site]
	b := best(all, now)
	switch {
	case len(all) == 0:
		return "", nil, errUnknownSite
	case b.conflict:
		return "", nil, errConflict
	case b.rank(now) == unusable:
		return "", nil, errSilent
	}
	names := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(name string) bool { return all[name].rank(now) != b.rank(now) })
	if len(names) > 1 {
		names = slices.DeleteFunc(names, func(name string) bool { return name == avoid })
	}
	gateway = prefer
	if !slices.Contains(names, prefer) {
		gateway = names[rand.IntN(len(names))]
	}
	p := all[gateway]
	if p.streams == nil {
		p.streams, p.end = context.WithCancel(context.Background())
	}
	return gateway, p.streams, nil
}

// nearestFirst orders sites by round trip. A site overtakes one that was before it in previous only
// if it is 20 % nearer, so that jitter does not move traffic back and forth.
func nearestFirst(previous []string, sites map[string]sighting) []string {
	rtt := func(name string) time.Duration {
		if sites[name].heard.IsZero() {
			return time.Hour
		}
		return sites[name].rtt
	}
	byRTT := func(a, b string) int { return cmp.Or(cmp.Compare(rtt(a), rtt(b)), cmp.Compare(a, b)) }
	rest := slices.DeleteFunc(slices.Clone(previous), func(name string) bool { return sites[name].heard.IsZero() })
	for _, name := range slices.SortedFunc(maps.Keys(sites), byRTT) {
		if !slices.Contains(rest, name) { // a newcomer goes before the first site that is farther
			at := slices.IndexFunc(rest, func(other string) bool { return byRTT(name, other) < 0 })
			if at < 0 {
				at = len(rest)
			}
			rest = slices.Insert(rest, at, name)
		}
	}
	var order []string
	for len(rest) > 0 {
		next := slices.MinFunc(rest, byRTT)
		if rtt(next) > rtt(rest[0])*4/5 {
			next = rest[0]
		}
		order = append(order, next)
		rest = slices.DeleteFunc(rest, func(name string) bool { return name == next })
	}
	return order
}
