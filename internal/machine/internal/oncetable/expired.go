package oncetable

import "github.com/clatter-go/clatter/internal/machine/internal/table"

// DropExpired drops all results of automatic IDs that are too old to be replayed. They have no alarm, so
// otherwise they stay until the next call that has a key.
func (t *Table) DropExpired(a *table.Step) {
	unlimited := &table.Step{Shared: a.Shared, Clock: a.Clock}
	t.Automatic.trim(unlimited, onceKept, 0)
}
