package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

type memoryLimit struct {
	bytes   uint64
	derived bool
}

func (l memoryLimit) state(t *testing.T) *bulk {
	c := newBulk(t, command.Bounds{})
	c.do(0, command.OpVersion, &command.SetVersion{To: version.DerivedMemory})
	if l.derived {
		c.do(c.owner, command.OpDeriveMemory, &command.DeriveMemory{Bytes: l.bytes})
	} else {
		c.do(c.owner, command.OpBounds, &command.Bounds{Memory: l.bytes})
	}
	return c
}

func limitOf(m *Machine) memoryLimit { return memoryLimit{m.MemoryLimit(), m.MemoryDerived()} }

func TestADerivedLimitNeverReplacesAChosenOne(t *testing.T) {
	c := memoryLimit{1 << 30, true}.state(t)
	derive := func(bytes uint64) command.Code {
		return c.try(c.owner, command.OpDeriveMemory, &command.DeriveMemory{Bytes: bytes}).Code
	}
	require.Equal(t, command.Invalid, derive(1))
	require.Equal(t, command.Invalid, derive(defaultBounds.Memory))
	require.Equal(t, command.OK, derive(2<<30))
	c.do(c.owner, command.OpBounds, &command.Bounds{Keys: 5})
	require.Equal(t, memoryLimit{2 << 30, true}, limitOf(c.m))

	c.do(c.owner, command.OpBounds, &command.Bounds{Memory: 2 << 30})
	require.Equal(t, command.Conflict, derive(1<<30))
	require.Equal(t, memoryLimit{2 << 30, false}, limitOf(c.m))
}

func TestARestorePrefersAChosenLimitAndThenTheClustersOwn(t *testing.T) {
	var none memoryLimit
	for _, c := range []struct{ own, backup, want memoryLimit }{
		{none, memoryLimit{1 << 30, true}, memoryLimit{1 << 30, true}},
		{memoryLimit{2 << 30, true}, none, memoryLimit{2 << 30, true}},
		{memoryLimit{2 << 30, true}, memoryLimit{1 << 30, true}, memoryLimit{2 << 30, true}},
		{memoryLimit{2 << 30, true}, memoryLimit{1 << 30, false}, memoryLimit{1 << 30, false}},
		{memoryLimit{2 << 30, false}, memoryLimit{1 << 30, true}, memoryLimit{2 << 30, false}},
	} {
		cluster := c.own.state(t)
		require.Equal(t, command.OK, cluster.restoreFrom(t, c.backup.state(t)).Code)
		require.Equal(t, c.want, limitOf(cluster.m), "%+v", c)
	}
}
