package table

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// Small numbers have no incarnation in their upper bits. They begin at the wall clock in Unix microseconds, and
// count from there. So a cluster that knows nothing of its predecessor still continues above it, provided that
// the predecessor has issued fewer than one number of a kind for each microsecond of its life. Only blocks of IDs
// could do that, and [Shared.Lead] paces them.

const (
	// smallUnit is the time in which the clock raises small numbers by one.
	smallUnit = int64(time.Microsecond)

	// lastSmallClock is in the year 2219. A later clock is wrong, and would leave no room below 2^53.
	lastSmallClock = command.FloatLimit - command.FloatLimit/8

	// smallGap is skipped after the numbers of another cluster, in case the clock has only just passed them.
	smallGap = 1 << 16

	// smallSlack is how far the numbers may be ahead of a clock that is still trusted.
	smallSlack = uint64(int64(time.Second) / smallUnit)

	// leastLeap is skipped if the clock is behind the known numbers, and so says nothing about the unknown ones.
	// It covers five days at 10,000 numbers a second.
	leastLeap = 1 << 32

	// A leap ends a multiple of leapPeriod, which is 4.8 hours, ahead of the clock. So two clusters that restore one
	// backup at different times still issue different numbers.
	leapPeriod = 1 << 34

	// LongestLeap is the most that a restore skips after the known numbers.
	LongestLeap = smallGap + leastLeap + leapPeriod
)

// SmallAt returns the small number of a wall time in Unix ns, or 0 for a clock that is evidently wrong.
func SmallAt(wall int64) uint64 {
	if wall < 0 || wall/smallUnit > lastSmallClock {
		return 0
	}
	return uint64(wall / smallUnit)
}

// NextSmallBase is [NextBase] for small numbers, and also for their revisions.
func NextSmallBase(cluster, backup Issued, wall int64) uint64 {
	need := cluster.Highest
	if backup.Base > cluster.Base || backup.Highest > cluster.Highest {
		need = max(need, backup.Highest+smallGap)
	}

	clock := SmallAt(wall)
	if need > clock+smallSlack {
		return clock + (need+leastLeap-clock+leapPeriod-1)/leapPeriod*leapPeriod
	}
	return max(clock, need)
}

// Small reports whether the state has small numbers.
func (m *Shared) Small() bool { return m.RevStart != 0 }

// Era returns the era of the state's revisions.
func (m *Shared) Era() command.Era {
	if m.Small() {
		return command.Era{Incarnation: m.Incarnation, Start: m.RevStart}
	}
	return command.Era{Incarnation: command.IncarnationOf(m.LastRev)}
}

// Lead returns how long the clock needs, from a cluster time, to reach a small number. It measures the time since
// the last restore, so that a wall clock that is set back delays nothing.
func (m *Shared) Lead(number, clock uint64) time.Duration {
	reached := m.Floor + (clock-min(clock, m.FloorClock))/uint64(smallUnit)
	return time.Duration(number-min(number, reached)) * time.Duration(smallUnit)
}
