package machine

import (
	"fmt"
	"math/bits"
	"slices"

	"github.com/clatter-go/clatter/internal/version"
)

// Limit is a bucket of Burst tokens, full at first, into which Tokens come back every Span.
type Limit struct {
	Tokens uint64
	Span   uint64 // ns of cluster time
	Burst  uint64
}

func (m *Limit) fields(k *coder) { k.u64(&m.Tokens); k.u64(&m.Span); k.u64(&m.Burst) }

// MaxDebt bounds Burst times Span, so that what a bucket lacks can be counted exactly.
const MaxDebt = 1 << 62

func (m *Limit) valid() bool {
	return m.Tokens > 0 && m.Span > 0 && m.Burst > 0 && m.Burst <= MaxDebt/m.Span
}

// Take takes N tokens of a key, all or none. OK: Body is a Taken. Limited, with the same Body:
// N is after how many ns there may be enough. TooMany: no bucket ever has more than N.
// Mismatch, with LimitRefuse: Body is the Limit that holds.
type Take struct {
	Name  string
	Limit Limit // that the sender goes by: the present one, or one of the last before it
	Key   string
	N     uint64

	// With a Lease the sender ends the one that it had of this key, of whose tokens Unused were
	// not taken, and asks for up to Want others. It takes them from the send of this command on
	// and for so many ns, less a tenth. Without one it keeps what it has.
	Lease  uint64
	Unused uint64
	Want   uint64

	Policy LimitPolicy
}

func (m *Take) fields(k *coder) {
	k.str(&m.Name)
	m.Limit.fields(k)
	k.str(&m.Key)
	k.u64(&m.N)
	k.u64(&m.Lease)
	k.u64(&m.Unused)
	k.u64(&m.Want)
	if k.has(version.Second) && (k.reading || m.Policy != LimitRefuse) { // digests of once keys are taken without it
		k.u8((*uint8)(&m.Policy))
	}
}

// Taken answers a Take.
type Taken struct {
	Leased uint64 // beyond N
	Left   uint64 // in the bucket
	Stored Limit  // the limit that applied, if it is not that of the Take; not with LimitRefuse
}

func (m *Taken) fields(k *coder) {
	k.u64(&m.Leased)
	k.u64(&m.Left)
	if k.has(version.Second) && (k.reading || m.Stored != Limit{}) {
		m.Stored.fields(k)
	}
}

// SetLimit changes a limit for all who use the name. First is the limit that they were written
// with: a name that was never used begins with it, so that they are still understood afterwards.
type SetLimit struct {
	Name  string
	First Limit
	Limit Limit
}

func (m *SetLimit) fields(k *coder) { k.str(&m.Name); m.First.fields(k); m.Limit.fields(k) }

// limits have a bucket for each key that is in use. One that is full again is forgotten: it is as
// if it had never been used. A name and its limit stay until a Delete, because whoever used a
// forgotten name first would set its limit anew, for all.
type limits struct {
	byName map[string]*limiter
	used   heap[*limiter] // those with buckets, by the bucket that is due first
	limit  *Bounds

	buckets, leases, keyBytes uint64 // of all limiters
}

type limiter struct {
	name    string
	now     Limit
	was     []Limit // what it was before, the latest last: programs that say so are not wrong, only older
	usedAt  uint64  // cluster time at which now was set, or last named by a Take
	buckets map[string]*bucket
	saved   nameBarrier // of buckets
	used    heap[*bucket]
	place   int // in limits.used

	leases, keyBytes uint64 // of its buckets

	// See limits_change.go.
	former     []formerLimit // the latest last
	generation uint32        // counts changes
	outdated   int           // buckets of an earlier generation
}

// maxWas bounds what each change would add to the state for ever. Who goes by an older limit is told
// of the present one (Mismatch).
const maxWas = 16

// knows reports whether a caller may go by a limit.
func (l *limiter) knows(one Limit) bool { return one == l.now || slices.Contains(l.was, one) }

// become changes the limit and keeps the present one among the old.
func (l *limiter) become(to Limit) {
	l.was = append(slices.DeleteFunc(l.was, func(old Limit) bool { return old == l.now || old == to }), l.now)
	if len(l.was) > maxWas {
		l.was = l.was[1:]
	}
	l.now = to
}

func newLimits() limits { return limits{byName: map[string]*limiter{}} }

// named returns the limiter of a name. A new one is not in the books before its first use is
// taken: what is refused changes nothing. Without one the Result says why.
func (t *limits) named(name string, first Limit) (*limiter, Result) {
	if why := checkName(name); why != "" {
		return nil, invalid("limiter " + why)
	}
	if !first.valid() {
		return nil, invalid("a limiter needs a rate, a time and a burst that is full again in less than centuries")
	}
	l := t.byName[name]
	if l == nil && uint64(len(t.byName)) >= t.limit.Limiters {
		return nil, full("names of limiters", t.limit.Limiters)
	}
	if l == nil {
		l = &limiter{name: name, now: first, buckets: map[string]*bucket{}}
	}
	return l, Result{}
}

// take decides about one Take. The first one of a name sets its limit. A key has a bucket only
// while something of it is missing: file drops the new one again if nothing was taken.
func (t *limits) take(a *apply, s *session, c *Take) Result {
	if why := checkName(c.Key); c.Key != "" && why != "" {
		return invalid("key of a limiter: " + why)
	}
	l, refused := t.named(c.Name, c.Limit)
	if l == nil {
		return refused
	}
	if c.Policy == LimitAdopt {
		t.adopt(a, l, c.Limit)
	}
	if c.Limit == l.now {
		l.usedAt = a.clock
	}
	switch {
	case c.Policy == LimitRefuse && !l.knows(c.Limit):
		return Result{Code: Mismatch, Body: Encode(&l.now)}
	case c.N > l.now.Burst:
		return Result{Code: TooMany, N: l.now.Burst}
	}
	l.saved.before(c.Key)
	b := l.buckets[c.Key]
	if b == nil && !t.room() {
		return full("keys of limiters in use, and leases of them", t.limit.Buckets)
	}
	if b == nil {
		b = &bucket{of: l, key: c.Key, at: a.clock, generation: l.generation}
		t.byName[c.Name] = l
		t.add(b)
	}
	t.update(b)
	t.settle(b, a.clock)
	r := t.serve(a, b, s.id, c)
	t.file(b)
	return r
}

func (t *limits) room() bool { return t.buckets+t.leases < t.limit.Buckets }

// serve decides by a bucket that is up to date.
func (t *limits) serve(a *apply, b *bucket, s SessionID, c *Take) Result {
	leases := c.Lease != 0 && t.giveBack(b, s, a.seq, c.Unused)
	free := b.free()
	r := Taken{Left: free}
	if c.Policy != LimitRefuse && c.Limit != b.of.now { // never at version 1, whose answers lack the field
		r.Stored = b.of.now
	}
	if c.N > free {
		return Result{Code: Limited, N: b.wait(c.N), Body: Encode(&r)}
	}
	b.owed += c.N * b.of.now.Span
	r.Left -= c.N
	// A quarter of what is left: however many nodes come, there is something for the next one.
	if n := min(c.Want, r.Left/4); leases && n > 0 && t.room() {
		// Its owner leaves a tenth off, and a tenth is added here, as with sessions: so it has
		// stopped before this clock is there, although either may run a tenth too fast or too slow.
		b.leases = append(b.leases, lease{s, a.seq, n, later(a.clock, later(c.Lease, c.Lease/10))})
		t.count(b.of, 1, 0)
		b.owed += n * b.of.now.Span
		r.Leased, r.Left = n, r.Left-n
	}
	return Result{Body: Encode(&r)}
}

// giveBack ends the lease that a session has of a bucket. It is false for a command that was
// overtaken by a later one, which has said what is true now.
func (t *limits) giveBack(b *bucket, s SessionID, seq, unused uint64) bool {
	i := slices.IndexFunc(b.leases, func(l lease) bool { return l.session == s })
	if i < 0 {
		return true
	}
	l := b.leases[i]
	if l.seq > seq {
		return false
	}
	t.end(b, i)
	b.owed -= min(unused, l.tokens) * b.of.now.Span
	return true
}

func (t *limits) end(b *bucket, i int) {
	b.leases = slices.Delete(b.leases, i, i+1)
	t.count(b.of, -1, 0)
}

// set changes the limit of all buckets at once. They keep what they owe, but no more than
// the new limit can. What was leased before counts until its time is over, whatever its
// owners say: they may have taken more than the new limit has.
func (t *limits) set(a *apply, c *SetLimit) Result {
	if !c.Limit.valid() {
		return invalid("a limiter needs a rate, a time and a burst that is full again in less than centuries")
	}
	l, refused := t.named(c.Name, c.First)
	if l == nil {
		return refused
	}
	t.byName[c.Name] = l
	if l.now != c.Limit {
		t.change(a, l, c.Limit)
	}
	return Result{}
}

// due forgets what is full again.
func (t *limits) due(a *apply) {
	if !a.spend(workBuckets) {
		return
	}
	b := t.used[0].used[0]
	t.update(b)
	t.settle(b, a.clock)
	t.file(b)
}

func (t *limits) next() (uint64, bool) {
	if len(t.used) == 0 {
		return 0, false
	}
	return t.used[0].used[0].due, true
}

// ended does nothing: a lease goes by time alone, whatever becomes of its owner's session.
func (t *limits) ended(*apply, SessionID, bool) {}

// fill makes all buckets full, for a backup: whoever restores it has newer ones, or none.
func (t *limits) fill() {
	for _, l := range t.byName {
		*l = limiter{name: l.name, now: l.now, was: l.was, usedAt: l.usedAt, buckets: map[string]*bucket{}}
	}
	*t = limits{byName: t.byName, limit: t.limit}
}

// recall takes over the limits of the names that only the backup knows.
func (t *limits) recall(old *limits) {
	for name, l := range old.byName {
		if t.byName[name] == nil {
			t.byName[name] = &limiter{name: name, now: l.now, was: slices.Clone(l.was), buckets: map[string]*bucket{}}
		}
	}
}

// check verifies P9: what is leased of a bucket is owed by it, so that nobody else can take it.
func (t *limits) check(clock uint64) error {
	var buckets, leases uint64
	for _, name := range sortedKeys(t.byName) {
		l := t.byName[name]
		if !l.now.valid() || slices.ContainsFunc(l.was, func(old Limit) bool { return !old.valid() || old == l.now }) || len(l.was) > maxWas {
			return fmt.Errorf("limits: %q has none that can be", name)
		}
		for i, f := range l.former {
			if !f.valid() || f.until > clock || i > 0 && f.until < l.former[i-1].until {
				return fmt.Errorf("limits: a former limit of %q is invalid", name)
			}
		}
		for _, key := range sortedKeys(l.buckets) {
			b := l.buckets[key]
			limit := b.limit()
			var leased uint64
			for _, one := range b.leases {
				if one.tokens == 0 || one.tokens > limit.Burst-leased || one.end <= b.at {
					return fmt.Errorf("P9: %d tokens of %q %q are leased until %d, and %d others", one.tokens, name, key, one.end, leased)
				}
				leased += one.tokens
			}
			if b.owed < leased*limit.Span || b.owed > limit.Burst*limit.Span || b.at > clock {
				return fmt.Errorf("P9: %q %q owes %d at %d, with %d tokens leased", name, key, b.owed, b.at, leased)
			}
			if b.of != l || int(b.place) >= len(l.used) || l.used[b.place] != b || b.place > 0 && b.before(l.used[(b.place-1)/2]) {
				return fmt.Errorf("limits: %q %q is out of place", name, key)
			}
			buckets++
			leases += uint64(len(b.leases))
		}
	}
	if buckets != t.buckets || leases != t.leases {
		return fmt.Errorf("limits: %d buckets and %d leases are counted as %d and %d", buckets, leases, t.buckets, t.leases)
	}
	return nil
}

func (t *limits) fields(k *coder) {
	names := sortedKeys(t.byName)
	n := k.count(len(names))
	for i := 0; i < n && k.err == nil; i++ {
		l := &limiter{buckets: map[string]*bucket{}}
		if !k.reading {
			l = t.byName[names[i]]
		}
		k.str(&l.name)
		l.now.fields(k)
		list(k, &l.was)
		if k.has(version.Second) {
			k.instant(&l.usedAt)
			k.u32(&l.generation)
			list(k, &l.former)
		}
		if k.reading {
			if t.byName[l.name] != nil {
				k.fail("limiter twice")
			}
			t.byName[l.name] = l
		}
		t.bucketFields(k, l)
	}
}

func (t *limits) bucketFields(k *coder, l *limiter) {
	if !k.reading {
		writeMap(k, &l.saved, l.buckets, func(k *coder, _ string, b *bucket) any { b.fields(k); return nil })
		return
	}
	n := k.count(0)
	for i := 0; i < n && k.err == nil; i++ {
		b := &bucket{of: l}
		k.recycle()
		if b.fields(k); l.buckets[b.key] != nil {
			k.fail("key of a limiter twice")
			return
		}
		if uint64(b.lag()) > uint64(len(l.former)) {
			k.fail("bucket of no limit")
			return
		}
		if t.add(b); b.lag() > 0 {
			l.outdated++
		}
	}
}

// scaled returns x*to/from, rounded up, and most if that is less.
func scaled(x, to, from, most uint64) uint64 {
	hi, lo := bits.Mul64(x, to)
	if hi >= from {
		return most
	}
	quo, rem := bits.Div64(hi, lo, from)
	if rem > 0 && quo < most {
		quo++
	}
	return min(quo, most)
}
