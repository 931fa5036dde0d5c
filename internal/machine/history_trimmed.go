package machine

import (
	"slices"
	"sort"
	"strings"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// trimmed summarises the events that the history has dropped, so that a watcher can resume from
// below the floor if none of them was for it. The summary is bounded. It may report a change where
// there was none, and never the reverse.
type trimmed struct {
	since     command.Rev // every dropped event above this revision is in the summary
	keys      changeIndex
	elections changeIndex
}

func (t *trimmed) add(e *command.Event) {
	if e.Topic() == command.TopicKeys {
		t.keys.add(e.Name, e.Rev)
	} else {
		t.elections.add(e.Name, e.Rev)
	}
}

// quiet reports whether it is certain that no dropped event after rev matches the topic and name.
// A nil summary is certain of nothing.
func (t *trimmed) quiet(topic command.Topic, name string, rev command.Rev) bool {
	switch {
	case t == nil || rev < t.since:
		return false
	case topic == command.TopicKeys:
		return !t.keys.changed(name, true, rev)
	}
	return !t.elections.changed(name, false, rev)
}

func (t *trimmed) Fields(k *codec.Coder) {
	k.Uint64((*uint64)(&t.since))
	t.keys.Fields(k)
	t.elections.Fields(k)
}

// changeIndex maps names to the revision of their last change, in three generations. When the
// newest is full it becomes the second, and the second is merged into the third. The first two have
// exact names. The third has ranges, which join the names that share the longest prefixes, so a busy
// directory does not cover a quiet one.
type changeIndex struct {
	newest map[string]command.Rev // nil while empty
	order  nameOrder              // of newest
	saved  table.MapBarrier       // of newest
	bytes  int                    // of newest
	sealed []nameRange            // sorted
	merged []nameRange            // sorted and disjoint
}

const (
	generationBytes = 256 << 10 // about 5,000 short names; sealing a generation delays the entry that fills it
	nameOverhead    = 32
	maxRanges       = 2048
)

// nameRange says that no name from lo to hi, inclusive, has changed after rev.
type nameRange struct {
	lo, hi string
	rev    command.Rev
}

func (x *changeIndex) add(name string, rev command.Rev) {
	if x.insert(name, rev); x.bytes >= generationBytes {
		*x = changeIndex{sealed: x.listNewest(), merged: coarsen(union(x.merged, x.sealed))}
	}
}

func (x *changeIndex) insert(name string, rev command.Rev) {
	if x.newest == nil {
		x.newest = map[string]command.Rev{}
	}
	x.saved.BeforeWrite(name)
	had := len(x.newest)
	if x.newest[name] = rev; len(x.newest) > had {
		x.order.add(name)
		x.bytes += len(name) + nameOverhead
	}
}

func (x *changeIndex) listNewest() []nameRange {
	all := make([]nameRange, 0, len(x.newest))
	for _, name := range x.order.sorted() {
		all = append(all, nameRange{name, name, x.newest[name]})
	}
	return all
}

// changed reports whether name, or with prefix any name that starts with it, may have changed after rev.
func (x *changeIndex) changed(name string, prefix bool, rev command.Rev) (found bool) {
	// visit is given the ranges that end at name or later, in order, until it returns false.
	visit := func(r nameRange) bool {
		overlaps := r.lo <= name || prefix && strings.HasPrefix(r.lo, name)
		found = found || overlaps && r.rev > rev
		return overlaps && !found
	}
	found = x.newest[name] > rev || prefix && x.order.anyWithPrefix(name, func(one string) bool { return x.newest[one] > rev })
	for _, ranges := range [][]nameRange{x.sealed, x.merged} {
		i := sort.Search(len(ranges), func(i int) bool { return ranges[i].hi >= name })
		for i < len(ranges) && visit(ranges[i]) {
			i++
		}
	}
	return found
}

// union merges two sorted lists into one of disjoint ranges.
func union(a, b []nameRange) []nameRange {
	all := make([]nameRange, 0, len(a)+len(b))
	for len(a)+len(b) > 0 {
		if len(a) == 0 || len(b) > 0 && b[0].lo < a[0].lo {
			a, b = b, a
		}
		if n := len(all); n > 0 && a[0].lo <= all[n-1].hi {
			all[n-1].absorb(a[0])
		} else {
			all = append(all, a[0])
		}
		a = a[1:]
	}
	return all
}

// absorb widens r to cover a range that does not start before it.
func (r *nameRange) absorb(o nameRange) { r.hi, r.rev = max(r.hi, o.hi), max(r.rev, o.rev) }

// coarsen returns at most maxRanges ranges that cover all. It closes the gaps whose ends share the
// longest prefixes.
func coarsen(all []nameRange) []nameRange {
	if len(all) <= maxRanges {
		return all
	}
	shared := make([]int, len(all)-1)
	for i := range shared {
		shared[i] = commonPrefix(all[i].hi, all[i+1].lo)
	}
	cutoff := slices.Sorted(slices.Values(shared))[maxRanges-1]
	out := []nameRange{all[0]}
	for i, r := range all[1:] {
		if shared[i] >= cutoff {
			out[len(out)-1].absorb(r)
		} else {
			out = append(out, r)
		}
	}
	return out
}

func commonPrefix(a, b string) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

func (x *changeIndex) Fields(k *codec.Coder) {
	if !k.Reading {
		x.write(k)
		return
	}
	var newest []nameRange
	for _, ranges := range []*[]nameRange{&newest, &x.sealed, &x.merged} {
		codec.List(k, ranges)
		for i := 1; i < len(*ranges); i++ {
			if (*ranges)[i].lo <= (*ranges)[i-1].hi {
				k.Fail("trimmed history out of order")
			}
		}
	}
	for _, r := range newest {
		x.insert(r.lo, r.rev)
	}
}

func (x *changeIndex) write(k *codec.Coder) {
	var one nameRange
	table.WriteMap(k, &x.saved, x.newest, func(k *codec.Coder, name string, rev command.Rev) any {
		one = nameRange{name, name, rev}
		k.Element(&one)
		return nil
	})
	for _, ranges := range [][]nameRange{x.sealed, x.merged} { // they are replaced, never changed
		if k.Count(len(ranges)) == 0 {
			continue
		}
		k.Defer(func(k *codec.Coder) {
			for i := 0; i < len(ranges) && k.Yield(); i++ {
				k.Element(&ranges[i])
			}
		})
	}
}

// Fields writes a single name only once.
func (r *nameRange) Fields(k *codec.Coder) {
	k.String(&r.lo)
	k.Uint64((*uint64)(&r.rev))
	if k.Reading || r.hi != r.lo {
		k.String(&r.hi)
	}
	if k.Reading {
		r.hi = max(r.hi, r.lo)
	}
}

// summariseHistory is the migration that starts the summary.
func summariseHistory(m *Machine, _ uint64, _ int64) {
	m.history.trimmed = &trimmed{since: m.history.floor}
}

// skipSummary drops the n oldest events without adding them to the summary, if that would take too long.
func (h *history) skipSummary(a *apply, n uint64) {
	const slices = 16
	if a.Allowed == 0 || n <= slices*uint64(h.limit.BatchSize()) {
		return
	}
	for h.trimmed = nil; n > 0; n-- {
		h.forgetOldest()
	}
	h.trimmed = &trimmed{since: h.floor}
}
