package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/keptkeys"
	"github.com/clatter-go/clatter/internal/machine/internal/uniquekeys"
)

// keepKeys copies the keys of a task that is ending, from version 7 on.
func (t *Table) keepKeys(x *task, how command.TaskState) {
	if !t.seventh() {
		return
	}

	order := ""
	if x.lane != nil {
		order = x.lane.key
	}
	x.more.keys = keptkeys.Join(order, x.uniqueKey())

	x.more.flags.set(flagHadWindow, x.uniqueRecord().HasWindow && how != command.StateCancelled)
}

// keptKeys returns what keepKeys has stored.
func (x *task) keptKeys() (order, unique string) {
	if x.more == nil {
		return "", ""
	}
	return keptkeys.Split(x.more.keys)
}

// hasOrderKey reports whether key, which is not empty, is the task's order key. One that a finished task has kept
// counts if states has command.KeptKeys.
func (x *task) hasOrderKey(key string, states uint64) bool {
	if x.lane != nil {
		return x.lane.key == key
	}

	order, _ := x.keptKeys()
	return states&command.KeptKeys != 0 && keptkeys.Matches(key, order)
}

// hadUniqueKey reports whether key, which is not empty, is a unique key that the task has kept and states asks for.
func (x *task) hadUniqueKey(key string, states uint64) bool {
	if _, unique := x.keptKeys(); !keptkeys.Matches(key, unique) {
		return false
	}
	if x.more.flags.has(flagHadWindow) {
		return states&command.PastWindow != 0
	}
	return states&command.KeptKeys != 0
}

// uniqueRecord returns the unique key that a task holds or remembers, or the zero value.
func (x *task) uniqueRecord() uniquekeys.Held {
	switch m := x.more; {
	case m != nil && m.unique != nil:
		return *m.unique
	case m != nil && m.memo != nil && m.memo.unique != nil:
		return m.memo.unique.Held()
	}
	return uniquekeys.Held{}
}

// uniqueKey returns the unique key that a task has or had.
func (x *task) uniqueKey() string {
	if u := x.uniqueRecord(); u.Name != "" {
		return u.Name
	}

	_, unique := x.keptKeys()
	return unique
}
