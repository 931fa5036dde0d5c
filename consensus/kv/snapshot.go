package kv

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
)

// Snapshot is the content of a [View] at one revision. It never changes and holds whole transactions.
// Its values are shared between all readers, which must not modify them.
type Snapshot[T any] struct {
	// Rev is a revision at which the prefix had this content.
	Rev Rev

	// Stale reports that newer changes may be missing: the view had not heard from a quorum for
	// 5 s, or had ended.
	Stale bool

	items    []*item[T]    // sorted by key
	replaced chan struct{} // closed when the view has a newer snapshot
}

// item is a decoded entry.
type item[T any] struct {
	key   string
	value T
	rev   Rev
	err   error // of decoding
}

func searchItems[T any](items []*item[T], key string) (int, bool) {
	return slices.BinarySearchFunc(items, key, func(it *item[T], key string) int { return strings.Compare(it.key, key) })
}

// mergeItems returns a copy of items with the changes applied. A nil change deletes its key.
func mergeItems[T any](items []*item[T], changes map[string]*item[T]) []*item[T] {
	if len(changes) == 0 {
		return items
	}
	merged := make([]*item[T], 0, len(items)+len(changes))
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		i, found := searchItems(items, key)
		merged, items = append(merged, items[:i]...), items[i:]
		if found {
			items = items[1:]
		}
		if it := changes[key]; it != nil {
			merged = append(merged, it)
		}
	}
	return append(merged, items...)
}

// Get returns a value and its revision. The error is [ErrNotFound] if the key does not exist, or
// says why its value is not a T.
func (s Snapshot[T]) Get(key string) (v T, rev Rev, err error) {
	if i, found := searchItems(s.items, key); found {
		it := s.items[i]
		return it.value, it.rev, it.err
	}
	return v, 0, fmt.Errorf("get %s: %w", display.Quote(key), ErrNotFound)
}

// All yields the keys and values, sorted by key. It skips values that are not a T: see [Snapshot.Err].
func (s Snapshot[T]) All() iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		for _, it := range s.items {
			if it.err == nil && !yield(it.key, it.value) {
				return
			}
		}
	}
}

// Err returns the error of the first key whose value is not a T, or nil.
func (s Snapshot[T]) Err() error {
	for _, it := range s.items {
		if it.err != nil {
			return it.err
		}
	}
	return nil
}
