package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// API clients give every write an ID for their own retries. If those results counted towards the shares, a
// full cluster would refuse calls that add nothing else, and a worker would fill the reserve with them. From
// version.AutomaticRequestIDs on they count towards none, so only the limit of their own table refuses them,
// whether the cluster is full or not. Where the stored records leave no space, the finished tasks give way.

func (m *Machine) automaticMemory() uint64 {
	results := &m.onceKeys.Automatic
	return table.Allocated(results.Bytes()) + uint64(results.Len())*onceMemory
}

// withoutOnceKey returns c as [Machine.admit] must see it if its result is stored among the automatic ones.
func withoutOnceKey(c *command.Cmd) *command.Cmd {
	plain := *c
	plain.Once = command.OnceKey{}
	return &plain
}
