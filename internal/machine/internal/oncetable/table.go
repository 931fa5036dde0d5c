package oncetable

import (
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// Table has the results of the calls that carry a once key.
//
// Clients of the API give every write a random ID. From version 5 on, those results have a table of their
// own, so that they neither evict nor block the keys that programs have chosen.
type Table struct{ Keys, Requests Results }

// New returns an empty table, which needs [Table.Attach].
func New() *Table {
	t := &Table{Keys: newResults(), Requests: newResults()}
	t.Requests.elastic = true
	return t
}

// Attach gives the table the hard limits of its machine.
func (t *Table) Attach(bounds *command.Bounds) { t.Keys.limit, t.Requests.limit = bounds, bounds }

// Run carries out a command under its once key, if it has one. Both tables are searched, because
// a node marks a key only after it has learned of version 5, so a call and its repeat may differ in that.
func (t *Table) Run(a *table.Step, c *command.Cmd, execute func() command.Result) command.Result {
	own, other := &t.Keys, &t.Requests
	if c.Once.Key == "" || a.ClusterVersion < version.Fifth {
		return own.named(a, c, execute)
	}
	plain := *c
	if key, marked := strings.CutSuffix(c.Once.Key, command.RequestSuffix); marked && key != "" {
		plain.Once.Key, own, other = strings.Clone(key), other, own
	}
	other.trim(a, onceKept, 0)
	if other.byKey[plain.Once.Key].replayable() {
		own = other
	}
	return own.named(a, &plain, execute)
}

// Void ends the replay of the results that concern a name, in both tables.
func (t *Table) Void(kind, name string) {
	t.Keys.void(kind, name)
	t.Requests.void(kind, name)
}

// Check verifies the invariants of both tables at a cluster time.
func (t *Table) Check(clock uint64) error {
	if err := t.Keys.check(clock); err != nil {
		return err
	}
	return t.Requests.check(clock)
}
