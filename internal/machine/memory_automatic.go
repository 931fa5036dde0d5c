package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// API clients give every write an ID for their own retries. If those results counted towards the shares, a
// full cluster would refuse calls that add nothing else, and a worker would fill the reserve with them. From
// version.AutomaticRequestIDs on they have a room of their own. Only what exceeds it counts as stored.

// automaticParts is that room, in parts of Bounds.Memory: all that the finished tasks have left to lend after
// the reserve. They lend it only as far as the stored records leave no space.
const automaticParts = command.MemoryParts/8 - reserveParts

func (m *Machine) automaticMemory() uint64 {
	results := &m.onceKeys.Automatic
	return table.Allocated(results.Bytes()) + uint64(results.Len())*onceMemory
}

func (m *Machine) automaticInRoom() uint64 {
	return min(m.automaticMemory(), automaticParts*m.memoryPart())
}

func (m *Machine) automaticBeyondRoom() uint64 { return m.automaticMemory() - m.automaticInRoom() }

// admitAutomatic is [Machine.admit] for a command whose result is stored among the automatic ones.
func (m *Machine) admitAutomatic(s *session, c *command.Cmd) command.Result {
	if m.automaticBeyondRoom() > 0 {
		return m.admit(s, c)
	}

	plain := *c
	plain.Once = command.OnceKey{}
	return m.admit(s, &plain)
}
