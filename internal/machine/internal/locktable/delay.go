package locktable

import (
	"cmp"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// lockDelay keeps a name taken for holders that are gone but may still be running. Its timer is set to
// the earliest of its ends.
type lockDelay struct {
	timer
	closed uint64  // the cluster time until which nobody is granted the name, or 0
	shares []share // from cluster version 5 on; ordered by slot, and never changed in place
}

// share is the part of a name that a holder in a backup had: one permit of a semaphore, or a lock for reading.
// Others are granted what they could have beside that holder.
type share struct {
	slot  uint64 // the number of the permit; 0 for readers
	until uint64 // cluster time
}

// Fields codes the share for a snapshot.
func (s *share) Fields(k *codec.Coder) {
	k.Uint64(&s.slot)
	k.Uint64(&s.until)
	if k.Reading && s.slot >= command.MaxPermits {
		k.Fail("permit")
	}
}

// delay returns the running lock delay, or nil.
func (k *lock) delay() *lockDelay {
	if k.use == nil {
		return nil
	}
	return k.use.delay
}

// delayed returns until when the name is closed, or 0, and the shares that stay taken.
func (k *lock) delayed() (closed uint64, shares []share) {
	if d := k.delay(); d != nil {
		return d.closed, d.shares
	}
	return 0, nil
}

// ends returns when the first and the last part of the delay end.
func (d *lockDelay) ends() (first, last uint64) {
	first, last = cmp.Or(d.closed, 1<<64-1), d.closed
	for _, s := range d.shares {
		first, last = min(first, s.until), max(last, s.until)
	}
	return first, last
}

// postpone keeps a whole name taken at least until closed, and each share at least until its end.
// It does nothing if closed is 0 and there are no shares.
func (l *Table) postpone(k *lock, closed uint64, shares ...share) {
	if closed == 0 && len(shares) == 0 {
		return
	}
	u := l.used(k)
	if u.delay == nil {
		u.delay = &lockDelay{at: 1<<64 - 1, lock: k}
		l.timers.Push(&u.delay.timer)
		l.delays++
	}
	d := u.delay
	d.closed = max(d.closed, closed)
	if len(shares) > 0 {
		shares = slices.Concat(d.shares, shares)
		slices.SortFunc(shares, func(a, b share) int { return cmp.Or(cmp.Compare(a.slot, b.slot), cmp.Compare(b.until, a.until)) })
		d.shares = slices.CompactFunc(shares, func(a, b share) bool { return a.slot == b.slot })
	}
	d.at, _ = d.ends()
	l.timers.Fix(d.place)
}

// endDelay ends the parts of a name's lock delay that last until upTo at most, and hands over what that frees.
func (l *Table) endDelay(a *table.Step, k *lock, upTo uint64) {
	d := k.use.delay
	l.timers.Remove(d.place)
	l.changing(k)
	k.use.delay = nil
	l.delays--
	closed, shares := d.after(upTo, upTo)
	l.postpone(k, closed, shares...)
	l.grant(a, k, nil)
	l.rest(k)
}

// after returns the parts that outlast the cluster time then, on a clock that shows now at that time.
func (d *lockDelay) after(then, now uint64) (closed uint64, shares []share) {
	if d.closed > then {
		closed = table.Later(now, d.closed-then)
	}
	for _, s := range d.shares {
		if s.until > then {
			shares = append(shares, share{s.slot, table.Later(now, s.until-then)})
		}
	}
	return closed, shares
}
