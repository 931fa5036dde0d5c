package machine

import (
	"cmp"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// IncarnationAt returns the lowest incarnation that a restore begins at a wall time in Unix ns. It
// returns 0 for a clock that is evidently not set.
func IncarnationAt(wall int64) uint64 { return table.IncarnationAt(wall) }

// Numbers says how far the numbers of a cluster are known to have come.
type Numbers struct {
	Era command.Era
	Rev command.Rev // the highest revision that is known

	// Base is the number above which tokens and IDs were issued in the era. Unless they are small, 0 stands for any
	// number of its incarnation.
	Base uint64
}

// Numbers returns those of the state.
func (m *Machine) Numbers() Numbers { return Numbers{Era: m.Era(), Rev: m.LastRev, Base: m.Base()} }

// Next returns what a cluster must record before it continues n at a wall time, so that a successor exceeds its
// first numbers.
func (n Numbers) Next(wall int64) Numbers {
	next := Numbers{Era: command.Era{Incarnation: max(n.Era.Incarnation+1, IncarnationAt(wall))}}
	if n.Era.Start != 0 {
		const margin = 2 * table.LongestLeap // the restore may take one leap
		next.Era.Start = command.Rev(max(uint64(n.Rev), uint64(n.Era.Start), table.SmallAt(wall)) + margin)
		next.Base = max(n.Base, table.SmallAt(wall)) + margin
	}
	return next
}

// NextNumbers is [Numbers.Next] for a new cluster of a cluster version that restores m.
func (m *Machine) NextNumbers(clusterVersion int, wall int64) Numbers {
	n := Numbers{Era: command.Era{Incarnation: m.lastIncarnation()}}
	if e := m.extent(); clusterVersion >= version.SmallNumbers && e.small() {
		n.Era.Start, n.Base = command.Rev(e.revs.Highest), e.tokens.Highest
	}
	return n.Next(wall)
}

// beyond has the highest numbers that the cluster of a state is known to have reached after it. Only a state that
// is about to be restored has any.
type beyond struct {
	incarnation, base uint64
	rev               command.Rev
}

// Exceed prepares a state for a restore, if its cluster is known to have gone on to n.
func (m *Machine) Exceed(n Numbers) {
	incarnation, rev := n.Era.Incarnation, max(n.Rev, n.Era.Start)
	switch small := n.Era.Start != 0; {
	case n == Numbers{}:
	case !small && !m.Small():
		m.exceedIncarnation(incarnation, n.Base)
	case m.ClusterVersion < version.SmallNumbers:
		m.exceedIncarnation(max(incarnation, command.IncarnationOf(rev), n.Base>>command.CounterBits), 0)
	default:
		if !small {
			rev = n.Era.Rev(table.CounterMask)
			n.Base = cmp.Or(n.Base, uint64(rev))
		}
		m.beyond = beyond{max(m.beyond.incarnation, incarnation), max(m.beyond.base, n.Base), max(m.beyond.rev, rev)}
	}
}

// AssumeLargeNumbers prepares an empty state for a restore after which the numbers follow the clock as they do
// below version.SmallNumbers.
func (m *Machine) AssumeLargeNumbers(wall int64) { m.Incarnation = max(IncarnationAt(wall), 1) - 1 }

// lastIncarnation is the highest incarnation of the state, or in the upper bits of one of its revisions.
func (m *Machine) lastIncarnation() uint64 {
	return max(m.Incarnation, m.beyond.incarnation, command.IncarnationOf(max(m.LastRev, m.beyond.rev)))
}

// exceedIncarnation is [Machine.Exceed] where neither the state nor its cluster has small numbers.
func (m *Machine) exceedIncarnation(incarnation, base uint64) {
	m.LastRev = max(m.LastRev, inIncarnation(incarnation, m.LastRev))
	switch tokens, floor := base>>command.CounterBits, base&table.CounterMask; {
	case floor == 0 || floor>>(command.CounterBits-1) != 0:
		if incarnation >= m.Incarnation {
			m.Incarnation, m.Floor = incarnation, 0
		}
	case tokens > m.Incarnation:
		m.Incarnation, m.Floor, m.IDs = tokens, floor, floor
	case base > m.Base():
		m.Floor, m.IDs = floor, max(m.IDs, floor)
	}
}

// extent has the ranges that a state has issued since its last restore.
type extent struct{ tokens, revs table.Issued }

func (e extent) small() bool { return max(e.tokens.Highest, e.revs.Highest) < command.FloatLimit }

// extent looks at every name that has a token or an ID.
func (m *Machine) extent() extent {
	base := max(m.Base(), m.beyond.base)
	highest := max(base, m.WithIncarnation(m.IDs), uint64(m.tasks.LastClaim()), uint64(m.locks.HighestToken()), m.counters.floor, m.keys.floor)
	for _, numbers := range []map[string]uint64{m.counters.blocks, m.keys.appended} {
		for _, last := range numbers {
			highest = max(highest, last)
		}
	}
	return extent{
		tokens: table.Issued{Base: base, Highest: highest},
		revs:   table.Issued{Base: uint64(m.Era().Rev(0)), Highest: uint64(max(m.LastRev, m.beyond.rev))},
	}
}

// inIncarnation moves a revision into another incarnation.
func inIncarnation(incarnation uint64, r command.Rev) command.Rev {
	return command.Rev(incarnation<<command.CounterBits) | r&table.CounterMask
}

func (m *Machine) floorFields(k *codec.Coder) {
	k.Uint64(&m.Floor)
	if !m.Small() && m.Floor>>(command.CounterBits-1) != 0 {
		k.Fail("the floor of the incarnation is too high")
	}
	if k.Has(version.SmallNumbers) {
		k.Uint64(&m.FloorClock)
		k.Uint64(&m.beyond.incarnation)
		k.Uint64(&m.beyond.base)
		k.Uint64((*uint64)(&m.beyond.rev))
	}
}
