package table

import "github.com/clatter-go/clatter/internal/command"

// Unless the numbers are small, a token, ID or revision is an incarnation on top of a counter. A restore must continue above all numbers
// that were issued before it, also those that no state has recorded.
//
// Revisions always begin a new incarnation, because that is how clients notice a restore. Tokens and IDs
// must not do so: a cluster that starts without any state knows only the clock, which gives one
// incarnation an hour. They therefore follow a floor that rises with the clock within the incarnation,
// and take the next incarnation only if the clock is behind them.

const (
	// MaxIncarnation lasts for 119 years at one an hour.
	MaxIncarnation = 1<<(63-command.CounterBits) - 1

	// FirstHour is 2026-01-01 in Unix seconds, from which incarnations are counted.
	FirstHour = 1_767_225_600

	// CounterMask selects the counter of a number.
	CounterMask = 1<<command.CounterBits - 1

	// floorHours is how long before its own hour the floor of an incarnation begins to rise.
	floorHours = 63

	// floorStep is the time in ns in which the floor rises by one. At 15 million a second it outruns
	// any counter, and uses less than half of the incarnation.
	floorStep = 64

	nsPerSecond = 1e9

	// unrecordedGap is skipped after the numbers of a backup, in case the clock has only just passed them.
	unrecordedGap = 1 << 20

	// clockSlack is how far the numbers may be ahead of a clock that is still trusted.
	clockSlack = nsPerSecond / floorStep
)

// IncarnationAt returns the lowest incarnation that a restore begins at a wall time in Unix ns. It
// returns 0 for a clock that is evidently not set.
func IncarnationAt(wall int64) uint64 {
	hour := (wall/nsPerSecond - FirstHour) / 3600
	if hour < 0 || hour > MaxIncarnation {
		return 0
	}
	return uint64(hour)
}

// BaseAt returns the number above which an incarnation begins at a wall time. Two clusters that do
// not know of each other may take the same incarnation; the later one then issues higher numbers.
func BaseAt(incarnation uint64, wall int64) uint64 {
	base := incarnation << command.CounterBits
	hour := IncarnationAt(wall)
	if hour == 0 || hour > incarnation || incarnation-hour > floorHours {
		return base
	}
	from := (FirstHour + (int64(incarnation)-floorHours)*3600) * nsPerSecond
	return base | uint64(wall-from)/floorStep
}

// Base returns the number above which tokens and IDs have been issued since the last restore.
func (m *Shared) Base() uint64 { return m.WithIncarnation(m.Floor) }

// Issued is the range of the tokens and IDs that a state has issued since its last restore.
type Issued struct{ Base, Highest uint64 }

// NextBase returns the number above which tokens and IDs continue when a cluster restores a backup at a
// wall time. The cluster of the backup may have issued further numbers.
func NextBase(cluster, backup Issued, wall int64) uint64 {
	need := max(cluster.Highest, backup.Highest)
	incarnation := need >> command.CounterBits
	if hour := IncarnationAt(wall); hour > incarnation {
		return BaseAt(hour, wall)
	}
	if backup.Base > cluster.Base {
		need = max(cluster.Highest, backup.Highest+unrecordedGap)
	}
	// Without a floor, nothing relates the earlier numbers to the clock.
	newest, clock := max(cluster.Base, backup.Base), BaseAt(incarnation, wall)
	if newest&CounterMask != 0 && clock&CounterMask != 0 && need <= clock+clockSlack {
		return max(clock, need)
	}
	return BaseAt(incarnation+1, wall)
}
