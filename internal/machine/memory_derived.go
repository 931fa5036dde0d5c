package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// MemoryDerived reports whether MemoryLimit is one that the voters have derived from their memory.
func (m *Machine) MemoryDerived() bool { return m.memoryDerived }

func (m *Machine) memoryChosen() bool { return m.MemoryLimit() != 0 && !m.memoryDerived }

func (m *Machine) derivedMemoryFields(k *codec.Coder) { k.Bool(&m.memoryDerived) }

// deriveMemory sets the memory limit, unless a person has chosen it.
func (m *Machine) deriveMemory(a *apply, c *command.DeriveMemory) command.Result {
	switch {
	case c.Bytes < command.LeastMemory || c.Bytes >= defaultBounds.Memory:
		return table.Invalid("derive memory: the limit is out of range")
	case m.memoryChosen():
		return command.Result{Code: command.Conflict}
	}
	m.bound(a, &command.Bounds{Memory: c.Bytes})
	m.memoryDerived = true
	return command.Result{}
}

// inheritBounds takes the bounds of a backup. The cluster keeps a memory limit of its own, which describes the present
// machines, unless that is derived and the backup's is chosen.
func (m *Machine) inheritBounds(a *apply, old *Machine) {
	derived := old.memoryDerived
	if m.memoryChosen() || (m.memoryDerived && !old.memoryChosen()) {
		old.limit.Memory, derived = m.limit.Memory, m.memoryDerived
	}
	m.bound(a, &old.limit)
	m.memoryDerived = derived
}
