package machine

import (
	"math"
	"time"

	"github.com/clatter-go/clatter/internal/machine/internal/locktable"
	"github.com/clatter-go/clatter/internal/version"
)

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

// HolderLeases returns the distinct times, in rising order, for which locks, permits and leaderships stay
// taken after the last renewal. A lease always counts by itself. With delays, so does each lease plus
// its lock delay, and the rest of each running delay.
func (m *Machine) HolderLeases(delays bool) []time.Duration { return m.locks.Leases(m.clock, delays) }

// delaysFor returns the lock delays of the names that stay taken at the destination.
func (m *Machine) delaysFor(to Destination) locktable.Delays {
	if !to.KeepsDelays() {
		return nil
	}
	return m.locks.Delays(m.clock, uint64(max(to.Elapsed, 0)), to.Succeeds)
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
			s.BeforeWrite()
			s.Deadline = max(s.Deadline, end-elapsed)
		}
	}
}
