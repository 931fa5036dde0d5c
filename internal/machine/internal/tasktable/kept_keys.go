package tasktable

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/uniquekeys"
)

// From cluster version 7 on, a finished task keeps its order key and its unique key. They count against no limit, or a
// program would keep fewer results than before. Instead, a long key is shortened in a way that a search can repeat.
const (
	maxKeptKey = 64 // bytes
	keptPrefix = 44 // bytes of a longer key that precede its digest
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
	x.more.keys = joinKeys(order, x.uniqueKey())

	x.more.flags.set(flagHadWindow, x.uniqueRecord().HasWindow && how != command.StateCancelled)
}

// keptKeys returns what keepKeys has stored.
func (x *task) keptKeys() (order, unique string) {
	if x.more == nil {
		return "", ""
	}
	return splitKeys(x.more.keys)
}

// hasOrderKey reports whether key, which is not empty, is the task's order key. One that a finished task has kept
// counts if states has command.KeptKeys.
func (x *task) hasOrderKey(key string, states uint64) bool {
	if x.lane != nil {
		return x.lane.key == key
	}

	order, _ := x.keptKeys()
	return states&command.KeptKeys != 0 && matchesKept(key, order)
}

// hadUniqueKey reports whether key, which is not empty, is a unique key that the task has kept and states asks for.
func (x *task) hadUniqueKey(key string, states uint64) bool {
	if _, unique := x.keptKeys(); !matchesKept(key, unique) {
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

// shortenKey returns a key as a finished task keeps it.
func shortenKey(key string) string {
	if len(key) <= maxKeptKey {
		return key
	}

	sum := sha256.Sum256([]byte(key))
	return table.Prefix(key, keptPrefix) + "…" + hex.EncodeToString(sum[:8])
}

// matchesKept reports whether a key, which is not empty, is the one that was kept.
func matchesKept(key, kept string) bool {
	if len(key) <= maxKeptKey {
		return key == kept
	}

	// Comparing the prefix first saves a digest for nearly every task. It may be cut within its last rune.
	return strings.HasPrefix(kept, key[:keptPrefix-utf8.UTFMax+1]) && shortenKey(key) == kept
}

// joinKeys returns nil if both keys are empty. To save memory they share one string, which has a byte with the length of
// the order key, then that key, and then the unique key.
func joinKeys(order, unique string) *string {
	if order == "" && unique == "" {
		return nil
	}

	order = shortenKey(order)
	return new(string(rune(len(order))) + order + shortenKey(unique))
}

// splitKeys returns the keys that joinKeys has kept. joined may be nil.
func splitKeys(joined *string) (order, unique string) {
	if joined == nil || *joined == "" {
		return "", ""
	}

	keys := *joined
	n := min(1+int(keys[0]), len(keys))
	return keys[1:n], keys[n:]
}
