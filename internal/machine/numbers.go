package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// IncarnationAt returns the lowest incarnation that a restore begins at a wall time in Unix ns. It
// returns 0 for a clock that is evidently not set.
func IncarnationAt(wall int64) uint64 { return table.IncarnationAt(wall) }

// lastIncarnation is the highest incarnation of any number in the state.
func (m *Machine) lastIncarnation() uint64 {
	return max(m.Incarnation, command.IncarnationOf(m.LastRev))
}

// NextIncarnation returns the incarnation in which revisions continue if a new cluster restores m at a wall time.
func (m *Machine) NextIncarnation(wall int64) uint64 {
	return max(m.lastIncarnation()+1, IncarnationAt(wall))
}

// Exceed prepares a state for a restore, if its cluster is known to have gone on: with revisions up to an
// incarnation, and with tokens and IDs from base. A base of 0 stands for any number of that incarnation.
func (m *Machine) Exceed(incarnation, base uint64) {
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

// issued looks at every name that has a token or an ID.
func (m *Machine) issued() table.Issued {
	highest := max(m.Base(), m.WithIncarnation(m.IDs), uint64(m.tasks.LastClaim()), uint64(m.locks.HighestToken()), m.counters.floor, m.keys.floor)
	for _, numbers := range []map[string]uint64{m.counters.blocks, m.keys.appended} {
		for _, last := range numbers {
			highest = max(highest, last)
		}
	}
	return table.Issued{Base: m.Base(), Highest: highest}
}

// inIncarnation moves a revision into another incarnation.
func inIncarnation(incarnation uint64, r command.Rev) command.Rev {
	return command.Rev(incarnation<<command.CounterBits) | r&table.CounterMask
}

func (m *Machine) floorFields(k *codec.Coder) {
	k.Uint64(&m.Floor)
	if m.Floor>>(command.CounterBits-1) != 0 {
		k.Fail("the floor of the incarnation is too high")
	}
}
