package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// From version 2 on, one entry does a limited amount of the work that no command bounds: timers,
// the cleanup after a session, assignments and evictions. What is left stays in the state as a
// backlog, and [Machine.NextDue] is in the past until later entries have done it (protocol 37).
//
// Only an entry with a Tick or an Expire does a full slice of a backlog. The leader has one of those
// in flight at a time, so a command waits for one slice however many entries are before it.
//
// The limits count records, never time, and every count must be the same on a replica that started
// from a snapshot (R1).

// minorShare divides Bounds.Slice for an entry that finds a backlog and has no Tick or Expire.
const minorShare = 32

// budgetFor returns the budget of an entry that is about to be applied.
func (m *Machine) budgetFor(cmds [][]byte) table.Budget {
	if m.ClusterVersion < version.Second {
		return table.Budget{}
	}
	full := table.Budget{Allowed: m.limit.BatchSize()}
	if due, some := m.NextDue(); !some || due > m.clock {
		return full
	}
	for _, raw := range cmds {
		if op, ok := command.OpOf(raw); ok && (op == command.OpTick || op == command.OpExpire) {
			return full
		}
	}
	return table.Budget{Allowed: full.Allowed/minorShare + 1}
}

// produced grows with every change of a key, and with every task that is submitted or finished.
func (m *Machine) produced() uint64 { return uint64(m.LastRev)&(1<<command.CounterBits-1) + m.IDs }

// catchUp does as much more of a backlog as the commands of the entry may have added to it. Otherwise
// writers could outrun the cleanup for ever.
func (m *Machine) catchUp(a *apply, before uint64) {
	if !a.Behind {
		return
	}
	const most = 64 // slices; a restore also moves the revision
	now := m.produced()
	a.Allowed += int(min(now-min(now, before)+uint64(len(a.Out.Answers)), most*uint64(m.limit.BatchSize())))
	m.runDue(a, a.Clock)
}
