package kv

import (
	"fmt"
	"iter"

	"github.com/clatter-go/clatter/consensus/kv/internal/itemtree"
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

	items    itemtree.Tree[T]
	replaced chan struct{} // closed when the view has a newer snapshot
}

// Get returns a value and its revision. The error is [ErrNotFound] if the key does not exist, or
// says why its value is not a T.
func (s Snapshot[T]) Get(key string) (v T, rev Rev, err error) {
	if it := s.items.Find(key); it != nil {
		return it.Value, Rev(it.Rev), it.Err
	}
	return v, 0, fmt.Errorf("get %s: %w", display.Quote(key), ErrNotFound)
}

// All yields the keys and values, sorted by key. It skips values that are not a T: see [Snapshot.Err].
func (s Snapshot[T]) All() iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		s.items.Leaves(func(items []*itemtree.Item[T]) bool {
			for _, it := range items {
				if it.Err == nil && !yield(it.Key, it.Value) {
					return false
				}
			}
			return true
		})
	}
}

// Err returns the error of the first key whose value is not a T, or nil.
func (s Snapshot[T]) Err() error {
	var err error
	s.items.Leaves(func(items []*itemtree.Item[T]) bool {
		for _, it := range items {
			if it.Err != nil {
				err = it.Err
				return false
			}
		}
		return true
	})
	return err
}
