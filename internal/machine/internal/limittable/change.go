package limittable

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// A limiter with more buckets than one entry may convert keeps its former limit, and converts each
// bucket when it is next used or due. The result is the same.

// formerLimit is a limit that some buckets are still counted in.
type formerLimit struct {
	command.Limit
	until      uint64 // cluster time at which it was replaced
	keepExcess bool   // that was at version 3 or later
}

func (f *formerLimit) Fields(k *codec.Coder) {
	f.Limit.Fields(k)
	k.Uint64(&f.until)
	if k.Has(version.Third) {
		k.Bool(&f.keepExcess)
	}
}

// maxFormer is the number of former limits at which a change converts all buckets at once.
const maxFormer = 256

// change gives a limiter another limit.
func (t *Table) change(a *table.Step, l *limiter, to command.Limit) {
	l.usedAt = a.Clock
	l.former = append(l.former, formerLimit{l.now, a.Clock, a.ClusterVersion >= version.Third})
	l.generation++
	l.outdated = len(l.buckets)
	l.become(to)
	if a.Allowed != 0 && len(l.buckets) > a.Allowed-a.Spent[table.WorkBuckets] && len(l.buckets) > 0 && len(l.former) < maxFormer {
		return
	}
	a.Spent[table.WorkBuckets] += len(l.buckets)
	// In any order: no bucket depends on another, and heaps are ordered by their contents.
	for _, b := range l.buckets {
		t.update(b)
		b.generation = 0
		t.file(b) // it may be full sooner now
	}
	l.former, l.generation = nil, 0
}

// lag is how many changes of its limiter a bucket has missed.
func (b *bucket) lag() uint32 { return b.of.generation - b.generation }

// limit returns the limit that the bucket is counted in.
func (b *bucket) limit() *command.Limit {
	if n := b.lag(); n > 0 {
		return &b.of.former[len(b.of.former)-int(n)].Limit
	}
	return &b.of.now
}

// update applies to a bucket the changes that it has missed.
func (t *Table) update(b *bucket) {
	l := b.of
	if b.lag() == 0 {
		return
	}
	for b.lag() > 0 {
		was := l.former[len(l.former)-int(b.lag())]
		t.settle(b, was.until)
		b.generation++
		t.convert(b, was.Limit, *b.limit(), was.keepExcess)
	}
	l.outdated--
	if l.outdated == 0 {
		l.former = nil
	}
}

// Each limiter has a heap of its own buckets, so that deleting it drops all of them in one step.

func (l *limiter) Less(o *limiter) bool { return l.used[0].Less(o.used[0]) }

func (l *limiter) SetIndex(i int) { l.place = i }

// add enters a new bucket.
func (t *Table) add(b *bucket) {
	l := b.of
	l.buckets[b.key] = b
	l.used.Push(b)
	if len(l.used) == 1 {
		t.used.Push(l)
	} else {
		t.used.Fix(l.place)
	}
	t.buckets++
	t.count(l, len(b.leases), len(b.key))
}

// remove forgets a bucket that has no leases.
func (t *Table) remove(b *bucket) {
	l := b.of
	delete(l.buckets, b.key)
	l.used.Remove(int(b.place))
	if len(l.used) == 0 {
		t.used.Remove(l.place)
	} else {
		t.used.Fix(l.place)
	}
	t.buckets--
	t.count(l, 0, -len(b.key))
}

// count changes the sums of a limiter and of all.
func (t *Table) count(l *limiter, leases, keyBytes int) {
	l.leases, t.leases = l.leases+uint64(leases), t.leases+uint64(leases)
	l.keyBytes, t.keyBytes = l.keyBytes+uint64(keyBytes), t.keyBytes+uint64(keyBytes)
}
