package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// numbering says how the numbers continue after a restore.
type numbering struct {
	era     command.Era
	lastRev command.Rev

	incarnation, floor, ids uint64 // of tokens and IDs; see table.Shared
}

// maxSmallIncarnation has the six hexadecimal digits that the ID of a two-phase transaction leaves for it.
const maxSmallIncarnation = 1<<24 - 1

// numberingAfter returns the numbering with which m continues when it restores old at a wall time, or a refusal.
// own is what m knows that it has issued. Unless byClock is set, tokens and IDs take the incarnation of the
// revisions, as they do below version 4.
func (m *Machine) numberingAfter(old *Machine, own extent, byClock bool, wall int64) (numbering, command.Result) {
	theirs := old.extent()
	if m.ClusterVersion >= version.SmallNumbers && own.small() && theirs.small() {
		return m.smallNumberingAfter(old, own, theirs, wall)
	}

	var base uint64
	last := max(m.Incarnation, old.Incarnation)
	if byClock {
		base = table.NextBase(own.tokens, theirs.tokens, wall)
		last = max(m.lastIncarnation(), old.lastIncarnation())
	}
	if last >= table.MaxIncarnation || base>>command.CounterBits > table.MaxIncarnation {
		return numbering{}, table.Full(command.NoBound, "incarnations", table.MaxIncarnation)
	}

	// It is the hour at least: two clusters may restore one backup, and neither knows what the other has issued.
	era := command.Era{Incarnation: max(last+1, IncarnationAt(wall))}
	var floor uint64
	if m.ClusterVersion >= version.Third {
		floor = table.BaseAt(era.Incarnation, wall) & table.CounterMask
	}

	next := numbering{era: era, lastRev: era.Rev(max(old.Era().Counter(old.LastRev), floor)) + 1}
	if byClock {
		next.incarnation, next.floor, next.ids = base>>command.CounterBits, base&table.CounterMask, base&table.CounterMask
	} else {
		next.incarnation, next.floor, next.ids = era.Incarnation, floor, max(m.IDs, floor)
	}
	return next, command.Result{}
}

func (m *Machine) smallNumberingAfter(old *Machine, own, theirs extent, wall int64) (numbering, command.Result) {
	last := max(m.lastIncarnation(), old.lastIncarnation())
	if last >= maxSmallIncarnation {
		return numbering{}, table.Full(command.NoBound, "incarnations", maxSmallIncarnation)
	}

	era := command.Era{
		Incarnation: max(last+1, IncarnationAt(wall)),
		Start:       command.Rev(max(table.NextSmallBase(own.revs, theirs.revs, wall), emptyRev)),
	}
	base := table.NextSmallBase(own.tokens, theirs.tokens, wall)
	return numbering{
		era: era, lastRev: era.Rev(old.Era().Counter(old.LastRev)) + 1,
		incarnation: era.Incarnation, floor: base, ids: base,
	}, command.Result{}
}

// renumberKeys moves the keys that m has taken from old into an era. Their revisions keep their order, and none is
// equal to one that somebody has read before.
func (m *Machine) renumberKeys(old *Machine, era command.Era) {
	from := old.Era()
	m.keys.byName.Renumber(func(r command.Rev) command.Rev { return era.Rev(from.Counter(r)) })
}
