package limittable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Usage counts the records of a table.
type Usage struct{ Limiters, Buckets, Leases, KeyBytes uint64 }

// Usage takes constant time.
func (t *Table) Usage() Usage { return Usage{uint64(len(t.byName)), t.buckets, t.leases, t.keyBytes} }

// Has reports whether a limiter exists.
func (t *Table) Has(name string) bool { return t.byName[name] != nil }

// HasBucket reports whether a key of a limiter is in use.
func (t *Table) HasBucket(name, key string) bool {
	return t.Has(name) && t.byName[name].buckets[key] != nil
}

// Limit returns the stored limit of a name, or the zero Limit.
func (t *Table) Limit(name string) command.Limit {
	if l := t.byName[name]; l != nil {
		return l.now
	}
	return command.Limit{}
}

// Outdated counts the buckets that have missed a change of their limit. It is for tests.
func (t *Table) Outdated() (n int) {
	for _, l := range t.byName {
		n += l.outdated
	}
	return n
}

// EachBucket settles and visits all buckets in order. It is for tests.
func (t *Table) EachBucket(clock uint64, visit func(name, key string, free, leased uint64)) {
	for _, name := range table.SortedKeys(t.byName) {
		for _, key := range table.SortedKeys(t.byName[name].buckets) {
			b := t.byName[name].buckets[key]
			t.settle(b, clock)
			visit(name, key, b.free(), b.leased())
		}
	}
}
