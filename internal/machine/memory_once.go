package machine

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/oncetable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// From version.WholeOnceWindow on, no result of a program's once key is dropped for memory. They count as data, but
// nobody can delete them, and data may fill more than the share of backlogs. So a flood of them would stop all queues
// for up to an hour. Once they hold a sixteenth of the limit, they therefore end where all records but the tasks
// reach onceParts, which leaves another sixteenth to backlogs. A backlog does not bring that point nearer.

// onceParts is in parts of Bounds.Memory, by headroom.
var onceParts = [command.OperatorHeadroom + 1]uint64{84, 87, 90}

// admitNamed is [Machine.admit] for a command whose result is stored under its once key, if it has one.
func (m *Machine) admitNamed(s *session, c *command.Cmd) command.Result {
	r := m.admit(s, c)
	if c.Once.Key == "" || !m.onceResultsAreLarge() {
		return r
	}

	h := c.Headroom
	if c.Relieves() {
		h = command.OperatorHeadroom
	}
	switch {
	case r.Code == command.OK && m.onceRoom(h) > 0:
		return r
	case r.Code != command.OK && m.admit(s, withoutOnceKey(c)).Code != command.OK: // the key is not the reason
		return r
	}

	const form = "%d calls with a OnceKey were made within the last %d seconds, and their results fill the memory that they may take: " +
		"wait, shorten the limit \"once_key_seconds\" or add memory"
	window := &m.onceKeys.Window
	return command.Result{Code: command.KeysFull, N: uint64(window.Len()), Body: fmt.Appendf(nil, form, window.Len(), window.Age(m.now())+1)}
}

func (m *Machine) onceResultsAreLarge() bool { return m.onceKeys.Window.Memory() > m.limit.Memory/16 }

// onceRoom returns by how many bytes the results of once keys may still grow, if they are large.
func (m *Machine) onceRoom(h command.Headroom) uint64 {
	bytes, records := m.tasks.StoredMemory()
	used := m.sharedMemory()
	others := used - min(used, table.Allocated(bytes)+records)

	most, mostOthers := m.memoryFor(command.ReportShare, h), onceParts[h]*m.memoryPart()
	return min(most-min(most, used), mostOthers-min(mostOthers, others))
}

// onceExhausted reports whether calls with a new once key are refused, or are about to be. The margin keeps
// the answer steady while old results make room for new ones.
func (m *Machine) onceExhausted() bool {
	return m.onceResultsAreLarge() && m.onceRoom(command.NoHeadroom) < m.memoryPart()/4
}

// oncePart gives the results of once keys their place in Machine.parts.
type oncePart struct {
	*oncetable.Window
	real *table.RealClock
}

func (p oncePart) due(a *apply) { p.Due(&a.Step) }

func (p oncePart) next() (clock uint64, some bool) { return p.Next(p.real) }

func (oncePart) ended(*apply, command.SessionID, bool) {}
