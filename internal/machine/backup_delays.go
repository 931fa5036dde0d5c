package machine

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

// Destination describes the cluster that a backup is made for. The zero value frees all names.
type Destination struct {
	Version int // its cluster version

	// Succeeds says that it takes the place of the backup's cluster, whose holders do not know that yet.
	Succeeds bool

	// Elapsed is how long ago, at least, the cluster of the backup renewed its last session.
	Elapsed time.Duration
}

// KeepsDelays reports whether the destination can take over lock delays.
func (d Destination) KeepsDelays() bool { return d.Version >= version.Fourth }

// takenName is a hold, or a lock delay that is running. Times are in ns.
type takenName struct {
	lock  *lock
	lease uint64   // of the holder's session; 0 without a holder
	delay uint64   // after the lease
	slots []uint64 // of the shares that are taken; nil for the whole name
}

// taken yields all holds and running lock delays.
func (m *Machine) taken() iter.Seq[takenName] {
	return func(yield func(takenName) bool) {
		for i := range m.locks.names {
			for k := range m.locks.names[i].from("") {
				closed, shares := k.delayed()
				if closed > m.clock && !yield(takenName{k, 0, closed - m.clock, nil}) {
					return
				}
				for _, s := range shares {
					if s.until > m.clock && !yield(takenName{k, 0, s.until - m.clock, []uint64{s.slot}}) {
						return
					}
				}
				for h := k.holder; h != nil; h = h.next {
					givenBack := h.session.Ended && !h.session.Crashed // and not cleaned up yet
					if !givenBack && !yield(takenName{k, h.session.LeaseEnd(0), h.detail().lockDelay, m.slotsOf(h)}) {
						return
					}
				}
			}
		}
	}
}

// slotsOf returns the shares that a hold keeps taken in a backup, or nil for its whole name.
func (m *Machine) slotsOf(h *request) []uint64 {
	switch {
	case m.ClusterVersion < version.Fifth:
		return nil
	case h.shared && h.lock.space == command.SpaceLock:
		return []uint64{0}
	}
	return h.detail().slots
}

// HolderLeases returns the distinct times, in rising order, for which locks, permits and leaderships stay
// taken after the last renewal. A lease always counts by itself. With delays, so does each lease plus
// its lock delay, and the rest of each running delay.
func (m *Machine) HolderLeases(delays bool) (leases []time.Duration) {
	add := func(ns uint64) {
		if ns > 0 {
			leases = append(leases, time.Duration(min(ns, math.MaxInt64)))
		}
	}
	for n := range m.taken() {
		if add(n.lease); delays && n.delay > 0 {
			add(table.Later(n.lease, n.delay))
		}
	}
	slices.Sort(leases)
	return slices.Compact(leases)
}

// delaysFor returns a lock delay for each name that stays taken at the destination. Their timers are not set.
func (m *Machine) delaysFor(to Destination) (kept []lockDelay) {
	if !to.KeepsDelays() {
		return nil
	}
	elapsed := uint64(max(to.Elapsed, 0))
	for n := range m.taken() {
		total := table.Later(n.lease, n.delay)
		if total <= elapsed || n.delay == 0 && !to.Succeeds {
			continue
		}
		if len(kept) == 0 || kept[len(kept)-1].lock != n.lock {
			kept = append(kept, lockDelay{timer: timer{lock: n.lock}})
		}
		d, until := &kept[len(kept)-1], table.Later(m.clock, total-elapsed)
		if len(n.slots) == 0 {
			d.closed = max(d.closed, until)
		}
		for _, slot := range n.slots {
			d.shares = append(d.shares, share{slot, until})
		}
	}
	return kept
}

// inheritDelays takes over the lock delays of a backup whose cluster clock stood at then. It leaves
// a name alone if this cluster has issued the backup's last token or a later one, because it then
// knows better what became of that hold.
func (l *locks) inheritDelays(a *apply, old *locks, then uint64) {
	for _, x := range old.timers {
		k := x.lock
		mine := l.lookup(k.space, k.name)
		closed, shares := k.delay().after(then, a.Clock)
		if closed == 0 && len(shares) == 0 || mine != nil && (mine.last >= k.last || mine.holder != nil) {
			continue
		}
		if mine == nil {
			l.adopt(k)
		}
		l.postpone(l.inUse(k.space, k.name), closed, shares...)
	}
}

// LongestLease returns the longest lease, with its margin of 10 %, that an open session has and that
// is at most limit. It returns 0 if there is none. Its cost grows with the number of sessions only.
func (m *Machine) LongestLease(limit time.Duration) (longest time.Duration) {
	for _, s := range m.sessions.deadlines {
		if lease := time.Duration(min(s.LeaseEnd(0), math.MaxInt64)); !s.Ended && lease <= limit {
			longest = max(longest, lease)
		}
	}
	return longest
}

// assumeRenewed extends the sessions as if each had been renewed elapsed ns before clock.
func (t *sessions) assumeRenewed(clock, elapsed uint64) {
	for _, s := range t.deadlines {
		if end := s.LeaseEnd(clock); s.Ending == "" && end > elapsed {
			s.changing()
			s.Deadline = max(s.Deadline, end-elapsed)
		}
	}
}
