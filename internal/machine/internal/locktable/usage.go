package locktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// usage is what became of a name so far, in cluster time, mostly for people and their
// graphs. It goes with the record. As part of the state it is the same wherever one asks,
// and outlives a change of leader; a count in each node would begin anew with each of
// them.
type usage struct {
	command.Usage
	vacant uint64     // since when nobody has it; 0 while somebody does
	first  uint64     // of a semaphore that was resized: how many permits it had
	delay  *lockDelay // see lock.delay; it follows a hold that has ended, so the name has a usage

	former [4]uint16 // from version 3 on: other numbers of permits that it had, the latest first

	// Places, which follow from the rest.
	idle table.Links[lock] // among the idle, if the lock is listed
	rank int               // in names.ranked
	line uint32            // how many waited when it was ranked last
}

func (u *usage) Fields(k *codec.Coder) {
	u.Usage.Fields(k)
	k.Uint64(&u.vacant)
	k.Uint64(&u.first)
	if u.first == 0 || !k.Has(version.Third) {
		return
	}
	for i := range u.former {
		n := uint64(u.former[i])
		k.Uint64(&n)
		u.former[i] = uint16(n)
	}
}

// had reports whether a semaphore remembers that it had n permits, from 1 to MaxPermits. u may be nil.
func (u *usage) had(n uint64) bool {
	return u != nil && (n == u.first || slices.Contains(u.former[:], uint16(n)))
}

// remember makes n the latest of a semaphore's former numbers of permits.
func (u *usage) remember(n uint16) {
	if n == 0 || uint64(n) == u.first {
		return
	}
	end := slices.Index(u.former[:], n)
	if end < 0 {
		end = len(u.former) - 1
	}
	copy(u.former[1:], u.former[:end])
	u.former[0] = n
}

// used returns the sums for writing. Most names have none: they were taken once.
func (l *Table) used(k *lock) *usage {
	l.changing(k)
	if k.use == nil {
		k.use = &usage{}
		l.of(k.space).ranked.Push(k)
	}
	return k.use
}

// rank brings a name to its place among the others once its line is longer or shorter than
// before. Whoever finds a free lock stands in line for a moment only and costs nothing here.
func (l *Table) rank(k *lock) {
	if k.use != nil || k.waiting > 0 {
		l.used(k).line = k.waiting
		l.of(k.space).ranked.Fix(k.use.rank)
	}
}

// Less puts the longest line first, then the one that was waited for the most so far.
// The last difference is the name, or two replicas could show another order.
func (k *lock) Less(o *lock) bool {
	a, b := k.use, o.use
	if a.line != b.line {
		return a.line > b.line
	}
	return a.Waited > b.Waited || a.Waited == b.Waited && k.name < o.name
}

func (k *lock) SetIndex(i int) { k.use.rank = i }

func (u *usage) waited(a *table.Step, r *request) {
	u.Waits++
	u.Waited += a.Clock - r.from
}

// ended sums up a hold that its lock has let go.
func (u *usage) ended(a *table.Step, r *request, lost bool) {
	u.Holds++
	u.Held += a.Clock - r.from
	if lost {
		u.Lost++
	}
	if r.lock.holder == nil {
		u.vacant = a.Clock
	}
}

// occupied ends a time without a holder.
func (u *usage) occupied(a *table.Step, k *lock) {
	if k.holder == nil && u.vacant != 0 {
		u.Vacant += a.Clock - u.vacant
		u.vacant = 0
	}
}
