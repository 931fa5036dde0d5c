package tasktable

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/command"
)

// From version 7 on, a finished task keeps its keys. They count against no limit, or a program would keep
// fewer results than before. Instead, a long key is shortened in a way that a search can repeat.
const (
	maxKeptKey = 64 // bytes
	keptPrefix = 44 // bytes of a longer key that precede its digest
)

// shortKey returns a key as a finished task keeps it.
func shortKey(key string) string {
	if len(key) <= maxKeptKey {
		return key
	}

	sum := sha256.Sum256([]byte(key))
	return prefixOf(key, keptPrefix) + "…" + hex.EncodeToString(sum[:8])
}

// keptAs reports whether a key, which is not empty, is the one that was kept.
func keptAs(key, kept string) bool {
	if len(key) <= maxKeptKey {
		return key == kept
	}

	// Comparing the prefix first saves a digest for nearly every task. It may be cut within its last rune.
	return strings.HasPrefix(kept, key[:keptPrefix-utf8.UTFMax+1]) && shortKey(key) == kept
}

// keepKeys copies the keys of a task that is ending. To save memory they share one string, which has a byte with
// the length of the order key, then that key, and then the unique key.
func (t *Table) keepKeys(x *task, how command.TaskState) {
	if !t.seventh() {
		return
	}

	order, unique := "", shortKey(x.uniqueKey())
	if x.lane != nil {
		order = shortKey(x.lane.key)
	}
	if order != "" || unique != "" {
		x.more.keys = new(string(rune(len(order))) + order + unique)
	}

	u := x.uniqueRecord()
	x.more.flags.set(flagHadWindow, u != nil && u.until != 0 && how != command.StateCancelled)
}

// keptKeys returns what keepKeys has stored.
func (x *task) keptKeys() (order, unique string) {
	if x.more == nil || x.more.keys == nil || *x.more.keys == "" {
		return "", ""
	}

	keys := *x.more.keys
	n := min(1+int(keys[0]), len(keys))
	return keys[1:n], keys[n:]
}

// hasOrderKey reports whether key, which is not empty, is the task's order key. One that a finished task has kept
// counts if states has command.KeptKeys.
func (x *task) hasOrderKey(key string, states uint64) bool {
	if x.lane != nil {
		return x.lane.key == key
	}

	order, _ := x.keptKeys()
	return states&command.KeptKeys != 0 && keptAs(key, order)
}

// hadUniqueKey reports whether key, which is not empty, is a unique key that the task has kept and states asks for.
func (x *task) hadUniqueKey(key string, states uint64) bool {
	if _, unique := x.keptKeys(); !keptAs(key, unique) {
		return false
	}
	if x.more.flags.has(flagHadWindow) {
		return states&command.PastWindow != 0
	}
	return states&command.KeptKeys != 0
}

// uniqueRecord returns the record of the unique key that a task holds or remembers, or nil.
func (x *task) uniqueRecord() *unique {
	switch m := x.more; {
	case m != nil && m.unique != nil:
		return m.unique
	case m != nil && m.memo != nil:
		return m.memo.unique
	}
	return nil
}

// uniqueKey returns the unique key that a task has or had.
func (x *task) uniqueKey() string {
	if u := x.uniqueRecord(); u != nil {
		return u.key
	}

	_, unique := x.keptKeys()
	return unique
}
