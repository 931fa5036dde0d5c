// Package keptkeys encodes the order key and the unique key that a finished task keeps, from cluster version 7 on.
//
// They count against no limit, or a program would keep fewer results than before. Instead, a long key is shortened in
// a way that a search can repeat.
package keptkeys

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

const (
	maxKey = 64 // bytes
	prefix = 44 // bytes of a longer key that precede its digest
)

// short returns a key as a finished task keeps it.
func short(key string) string {
	if len(key) <= maxKey {
		return key
	}

	sum := sha256.Sum256([]byte(key))
	return table.Prefix(key, prefix) + "…" + hex.EncodeToString(sum[:8])
}

// Matches reports whether a key, which is not empty, is the one that was kept.
func Matches(key, kept string) bool {
	if len(key) <= maxKey {
		return key == kept
	}

	// Comparing the prefix first saves a digest for nearly every task. It may be cut within its last rune.
	return strings.HasPrefix(kept, key[:prefix-utf8.UTFMax+1]) && short(key) == kept
}

// Join returns nil if both keys are empty. To save memory they share one string, which has a byte with the length of
// the order key, then that key, and then the unique key.
func Join(order, unique string) *string {
	if order == "" && unique == "" {
		return nil
	}

	order = short(order)
	return new(string(rune(len(order))) + order + short(unique))
}

// Split returns the keys that [Join] has kept. joined may be nil.
func Split(joined *string) (order, unique string) {
	if joined == nil || *joined == "" {
		return "", ""
	}

	keys := *joined
	n := min(1+int(keys[0]), len(keys))
	return keys[1:n], keys[n:]
}
