package limittable

import (
	"math"
	"math/bits"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// bucket is what was taken of one key and has not come back yet.
//
// Tokens that are leased may be taken at any moment until their lease is over. So they never
// come back before that: all that time the bucket owes them at least. Then
// whatever was taken between two moments was leased at the first, or was free then, or has
// come back since: never more than Burst and what the time between them gives.
type bucket struct {
	of  *limiter
	key string

	owed   uint64 // in Span-th parts of a token: each ns pays Tokens of them, and nothing is rounded
	at     uint64 // cluster time of owed
	leases []lease

	// excess is the whole tokens that were owed beyond a lowered burst. They do not block the key, but
	// are owed again when the burst is raised. The refill of a full bucket pays them off.
	excess uint64

	due        uint64 // when to look whether it is full
	place      int32  // in limiter.used
	generation uint32 // of the limit that it is counted in
}

// lease is tokens that a node may give out by itself. One session has one of a key.
type lease struct {
	session command.SessionID // 0: of a limit that was changed since, so that none of it is given back
	seq     uint64            // of its Take
	tokens  uint64
	end     uint64 // cluster time
}

func (b *bucket) leased() (tokens uint64) {
	for _, l := range b.leases {
		tokens += l.tokens
	}
	return tokens
}

// free is how many tokens can be taken now.
func (b *bucket) free() uint64 {
	l := &b.of.now
	return (l.Burst*l.Span - b.owed) / l.Span
}

// wait is how long it takes until n tokens may be free.
func (b *bucket) wait(n uint64) uint64 {
	l := &b.of.now
	ns := (b.owed-(l.Burst-n)*l.Span-1)/l.Tokens + 1
	if leased := b.leased(); leased > l.Burst-n { // time alone does not bring them
		first := b.leases[b.soonest()].end - b.at
		ns = max(ns, first)
	}
	return ns
}

// refill is how long it takes until nothing is owed. Answers have it from version 4 on.
func (b *bucket) refill(a *table.Step) uint64 {
	if b.owed == 0 || a.ClusterVersion < version.Fourth {
		return 0
	}
	return (b.owed-1)/b.of.now.Tokens + 1
}

func (b *bucket) soonest() (at int) {
	for i, l := range b.leases {
		if l.end < b.leases[at].end {
			at = i
		}
	}
	return at
}

// settle brings a bucket to the present. Leases that ended meanwhile count as spent at the
// last moment.
func (t *Table) settle(b *bucket, clock uint64) {
	b.of.saved.BeforeWrite(b.key)
	for len(b.leases) > 0 {
		i := b.soonest()
		end := b.leases[i].end
		if end > clock {
			break
		}
		b.pay(end)
		t.end(b, i)
	}
	b.pay(clock)
}

// pay takes off what has come back until then.
func (b *bucket) pay(clock uint64) {
	l := b.limit()
	if passed := clock - b.at; passed > b.owed/l.Tokens {
		b.payExcess(passed - b.owed/l.Tokens - 1)
		b.owed = 0
	} else {
		b.owed -= passed * l.Tokens
	}
	b.owed, b.at = max(b.owed, b.leased()*l.Span), clock
}

// payExcess takes off the whole tokens that come back in so many ns.
func (b *bucket) payExcess(ns uint64) {
	l := b.limit()
	paid := b.excess
	if hi, lo := bits.Mul64(ns, l.Tokens); paid > 0 && hi < l.Span {
		paid, _ = bits.Div64(hi, lo, l.Span)
	}
	b.excess -= min(paid, b.excess)
}

// convert brings what a bucket owes under another limit. It is counted in parts of a token whose
// size depends on the limit, and rounded up, so that a change never gives a token away. Leases are
// cut to what the new burst can hold. So is the debt, whose rest is forgiven without keepExcess.
func (t *Table) convert(b *bucket, from, to command.Limit, keepExcess bool) {
	left := to.Burst
	for i := 0; i < len(b.leases); i++ {
		l := &b.leases[i]
		l.session, l.tokens = 0, min(l.tokens, left)
		left -= l.tokens
		if l.tokens == 0 {
			t.end(b, i)
			i--
		}
	}
	if keepExcess {
		tokens, part := table.Later(b.excess, b.owed/from.Span), scaled(b.owed%from.Span, to.Span, from.Span, to.Span)
		fit := min(tokens, to.Burst-min(part, 1))
		b.owed, b.excess = fit*to.Span+part, tokens-fit
	} else {
		b.owed = scaled(b.owed, to.Span, from.Span, to.Burst*to.Span)
	}
	b.owed = max(b.owed, b.leased()*to.Span)
}

// file forgets a bucket that is full, or puts it where it belongs among the others. It is
// looked at again at the first whole second at which it may be full: a moment for each would
// cost the log an entry for each.
func (t *Table) file(b *bucket) {
	if b.owed == 0 && b.excess == 0 && len(b.leases) == 0 {
		t.remove(b)
		return
	}
	due := table.Later(b.at, b.owed/b.of.now.Tokens+1)
	due = table.Later(due, scaled(b.excess, b.of.now.Span, b.of.now.Tokens, math.MaxUint64))
	for _, l := range b.leases {
		due = max(due, l.end)
	}
	b.due = table.Later(due, second-1) / second * second
	b.of.used.Fix(int(b.place))
	t.used.Fix(b.of.place)
}

func (b *bucket) Less(o *bucket) bool {
	switch {
	case b.due != o.due:
		return b.due < o.due
	case b.of != o.of:
		return b.of.name < o.of.name
	}
	return b.key < o.key
}

func (b *bucket) SetIndex(i int) { b.place = int32(i) }

// Fields shifts only one time for a restore: a backup has no leases, and Recall sets due anew.
func (b *bucket) Fields(k *codec.Coder) {
	k.String(&b.key)
	k.Uint64(&b.owed)
	if k.Has(version.Third) {
		k.Uint64(&b.excess)
		k.ClusterTime(&b.at)
	} else {
		k.Uint64(&b.at)
	}
	k.Uint64(&b.due)
	if k.Has(version.Second) {
		k.Uint32(&b.generation)
	}
	n := k.Count(len(b.leases))
	if k.Reading && n > 0 {
		b.leases = make([]lease, 0, min(n, 64))
	}
	for i := 0; i < n && k.Err == nil; i++ {
		if k.Reading {
			b.leases = append(b.leases, lease{})
		}
		l := &b.leases[i]
		k.Uint64((*uint64)(&l.session))
		k.Uint64(&l.seq)
		k.Uint64(&l.tokens)
		k.Uint64(&l.end)
	}
}
