package limittable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// adoptAfter is for how long, in ns of cluster time, a limit must be out of use before a former
// limit replaces it.
const adoptAfter = 60 * second

// adopt changes a limiter to the limit of a Take. A limit that it has not had is adopted at once. A
// former one belongs to the old half of a deploy or to a rollback, which differ only in whether the
// present limit is still in use. So two versions that both serve requests never take turns.
func (t *Table) adopt(a *table.Step, l *limiter, to command.Limit) {
	if to != l.now && (!l.knows(to) || a.Clock >= table.Later(l.usedAt, adoptAfter)) {
		t.change(a, l, to)
	}
}

// StartUse is the migration that gives usedAt one value on all replicas: snapshots of
// version 1 do not have it.
func (t *Table) StartUse(clock uint64) {
	for _, l := range t.byName {
		l.usedAt = clock
	}
}
