package locktable

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// A backup has no sessions, so its locks are free. Their holders may still be running, though, and what
// they have sent to other systems may still be on its way. From cluster version 4 on, a name with a lock
// delay therefore stays taken, for as long as after the expiry of its holder's session. In a cluster
// that succeeds the backup's, so does any name whose holder's lease may still be running. From version 5 on,
// permits and holds for reading keep only their share of the name taken.

// takenName is a hold, or a lock delay that is running. Times are in ns.
type takenName struct {
	lock  *lock
	lease uint64   // of the holder's session; 0 without a holder
	delay uint64   // after the lease
	slots []uint64 // of the shares that are taken; nil for the whole name
}

// taken yields all holds and running lock delays.
func (l *Table) taken(now uint64) iter.Seq[takenName] {
	return func(yield func(takenName) bool) {
		for i := range l.names {
			for k := range l.names[i].from("") {
				closed, shares := k.delayed()
				if closed > now && !yield(takenName{k, 0, closed - now, nil}) {
					return
				}
				for _, s := range shares {
					if s.until > now && !yield(takenName{k, 0, s.until - now, []uint64{s.slot}}) {
						return
					}
				}
				for h := k.holder; h != nil; h = h.next {
					givenBack := h.session.Ended && !h.session.Crashed // and not cleaned up yet
					if !givenBack && !yield(takenName{k, h.session.LeaseEnd(0), h.detail().lockDelay, l.slotsOf(h)}) {
						return
					}
				}
			}
		}
	}
}

// slotsOf returns the shares that a hold keeps taken in a backup, or nil for its whole name.
func (l *Table) slotsOf(h *request) []uint64 {
	switch {
	case l.shared.ClusterVersion < version.Fifth:
		return nil
	case h.shared && h.lock.space == command.SpaceLock:
		return []uint64{0}
	}
	return h.detail().slots
}

// Leases returns the distinct times, in rising order, for which locks, permits and leaderships stay
// taken after the last renewal. A lease always counts by itself. With delays, so does each lease plus
// its lock delay, and the rest of each running delay.
func (l *Table) Leases(now uint64, delays bool) (leases []time.Duration) {
	add := func(ns uint64) {
		if ns > 0 {
			leases = append(leases, time.Duration(min(ns, math.MaxInt64)))
		}
	}
	for n := range l.taken(now) {
		add(n.lease)
		if delays && n.delay > 0 {
			add(table.Later(n.lease, n.delay))
		}
	}
	slices.Sort(leases)
	return slices.Compact(leases)
}

// Delays are lock delays whose timers are not set.
type Delays []lockDelay

// Delays returns a lock delay for each name that stays taken in a backup, if the last renewal was elapsed ns ago.
// succeeds says that the backup is for a cluster that takes the place of this one.
func (l *Table) Delays(now, elapsed uint64, succeeds bool) (kept Delays) {
	for n := range l.taken(now) {
		total := table.Later(n.lease, n.delay)
		// A lease alone keeps a name taken only in a successor, beside which the backup's holders may still run.
		if total <= elapsed || (n.delay == 0 && !succeeds) {
			continue
		}
		if len(kept) == 0 || kept[len(kept)-1].lock != n.lock {
			kept = append(kept, lockDelay{lock: n.lock})
		}
		d, until := &kept[len(kept)-1], table.Later(now, total-elapsed)
		if len(n.slots) == 0 {
			d.closed = max(d.closed, until)
		}
		for _, slot := range n.slots {
			d.shares = append(d.shares, share{slot, until})
		}
	}
	return kept
}

// IntoBackup replaces the running lock delays by kept. All sessions must have ended, so that delays are all that is left.
func (l *Table) IntoBackup(a *table.Step, kept Delays) {
	l.Due(&table.Step{Shared: a.Shared, Clock: 1<<64 - 1, Out: a.Out})
	for _, n := range kept {
		l.postpone(l.inUse(n.lock.space, n.lock.name), n.closed, n.shares...)
	}
}

// InheritDelays takes over the lock delays of a backup whose cluster clock stood at then. It leaves
// a name alone if this cluster has issued the backup's last token or a later one, because it then
// knows better what became of that hold.
func (l *Table) InheritDelays(a *table.Step, old *Table, then uint64) {
	for _, x := range old.timers {
		k := x.lock
		mine := l.lookup(k.space, k.name)
		closed, shares := k.delay().after(then, a.Clock)
		if (closed == 0 && len(shares) == 0) || (mine != nil && (mine.last >= k.last || mine.holder != nil)) {
			continue
		}
		if mine == nil {
			l.adopt(k)
		}
		l.postpone(l.inUse(k.space, k.name), closed, shares...)
	}
}
