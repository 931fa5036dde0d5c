package limittable

import (
	"slices"
	"strings"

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

// Pinned reports whether the limit of a name is from a Set.
func (t *Table) Pinned(name string) bool { return t.Has(name) && t.byName[name].pinned }

// Outdated counts the buckets that have missed a change of their limit. It is for tests.
func (t *Table) Outdated() (n int) {
	for _, l := range t.byName {
		n += l.outdated
	}
	return n
}

func (l *limiter) entry() command.LimiterEntry {
	return command.LimiterEntry{Name: l.name, Limit: l.now, Buckets: uint64(len(l.buckets))}
}

// List answers QueryLimiters.
func (t *Table) List(q *command.Query) command.Result {
	names, more := table.PageOfNames(q.Limit, func(name string) bool { return name > q.After && strings.HasPrefix(name, q.Name) }, t.byName)
	page := command.LimiterList{More: more}
	for _, name := range names {
		page.Limiters = append(page.Limiters, t.byName[name].entry())
	}
	return command.Result{Body: command.Encode(&page)}
}

// ListBuckets answers QueryBuckets as of a cluster time that is not before the last entry.
func (t *Table) ListBuckets(q *command.Query, clock uint64) command.Result {
	l := t.byName[q.Name]
	if l == nil {
		return command.Result{Code: command.NotFound}
	}
	keys, more := table.PageOfNames(q.Limit, func(key string) bool { return key >= q.After }, l.buckets)
	page := command.BucketList{Limiter: l.entry(), More: more}
	for _, key := range keys {
		b := l.buckets[key].preview(clock)
		page.Buckets = append(page.Buckets, command.BucketEntry{Key: key, Free: b.free(), Leased: b.leased()})
	}
	return command.Result{Body: command.Encode(&page)}
}

// preview returns an up-to-date copy of b. A query must not change the state.
func (b *bucket) preview(clock uint64) *bucket {
	var scratch Table
	c := *b
	c.of, c.leases = &limiter{now: b.of.now, former: b.of.former, generation: b.of.generation}, slices.Clone(b.leases)
	scratch.update(&c)
	scratch.settle(&c, clock)
	return &c
}
