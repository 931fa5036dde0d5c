// Package changeindex remembers in bounded memory which names have changed since a revision. It may
// report a change where there was none, and never the reverse.
package changeindex

import (
	"slices"
	"sort"
	"strings"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Index maps names to the revision of their last change, in three generations. When the
// newest is full it becomes the second, and the second is merged into the third. The first two have
// exact names. The third has ranges, which join the names that share the longest prefixes, so a busy
// directory does not cover a quiet one.
type Index struct {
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

// Add records that name has changed at rev.
func (x *Index) Add(name string, rev command.Rev) {
	x.insert(name, rev)
	if x.bytes >= generationBytes {
		*x = Index{sealed: x.listNewest(), merged: coarsen(union(x.merged, x.sealed))}
	}
}

func (x *Index) insert(name string, rev command.Rev) {
	if x.newest == nil {
		x.newest = map[string]command.Rev{}
	}
	x.saved.BeforeWrite(name)
	had := len(x.newest)
	x.newest[name] = rev
	if len(x.newest) > had {
		x.order.add(name)
		x.bytes += len(name) + nameOverhead
	}
}

func (x *Index) listNewest() []nameRange {
	all := make([]nameRange, 0, len(x.newest))
	for _, name := range x.order.sorted() {
		all = append(all, nameRange{name, name, x.newest[name]})
	}
	return all
}

// Changed reports whether name, or with prefix any name that starts with it, may have changed after rev.
func (x *Index) Changed(name string, prefix bool, rev command.Rev) (found bool) {
	// visit is given the ranges that end at name or later, in order, until it returns false.
	visit := func(r nameRange) bool {
		overlaps := r.lo <= name || (prefix && strings.HasPrefix(r.lo, name))
		found = found || (overlaps && r.rev > rev)
		return overlaps && !found
	}
	found = x.newest[name] > rev || (prefix && x.order.anyWithPrefix(name, func(one string) bool { return x.newest[one] > rev }))
	for _, ranges := range [][]nameRange{x.sealed, x.merged} {
		i := sort.Search(len(ranges), func(i int) bool { return ranges[i].hi >= name })
		for i < len(ranges) && visit(ranges[i]) {
			i++
		}
	}
	return found
}

// Memory estimates the bytes that the index takes.
func (x *Index) Memory() uint64 {
	n := 2*uint64(x.bytes) + 128*uint64(len(x.merged))
	if len(x.sealed) > 0 {
		n += generationBytes * 3 / 2
	}
	return n
}

// union merges two sorted lists into one of disjoint ranges.
func union(a, b []nameRange) []nameRange {
	all := make([]nameRange, 0, len(a)+len(b))
	for len(a)+len(b) > 0 {
		if len(a) == 0 || (len(b) > 0 && b[0].lo < a[0].lo) {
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

// Fields writes or reads the index.
func (x *Index) Fields(k *codec.Coder) {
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

func (x *Index) write(k *codec.Coder) {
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
