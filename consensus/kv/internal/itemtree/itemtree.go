// Package itemtree holds the decoded entries of a view's snapshots, which share their unchanged parts.
package itemtree

import (
	"maps"
	"slices"
	"strings"
)

// width is the most items that a node has. A change copies one node on each level.
const width = 64

// Item is a decoded entry.
type Item[T any] struct {
	Key   string
	Value T
	Rev   uint64
	Err   error // of decoding
}

// Tree is an immutable B+ tree of items, sorted by key. Its zero value is empty. A node is split
// when it is too wide, and removed only when it is empty.
//
// With github.com/google/btree, which calls a function for each item and comparison, a loop over a
// snapshot takes ten times as long.
type Tree[T any] struct {
	items    []*Item[T] // of a leaf, or the first item of each child
	children []*Tree[T]
}

// Find returns the item of key, or nil.
func (t *Tree[T]) Find(key string) *Item[T] {
	for {
		i, found := searchItems(t.items, key)
		if found {
			return t.items[i]
		}
		if i == 0 || t.children == nil {
			return nil
		}
		t = t.children[i-1]
	}
}

// Leaves yields the items of each leaf in order, and reports whether it has come to the end.
func (t *Tree[T]) Leaves(yield func([]*Item[T]) bool) bool {
	if t.children == nil {
		return yield(t.items)
	}
	for _, child := range t.children {
		if !child.Leaves(yield) {
			return false
		}
	}
	return true
}

// With returns a tree with the changes applied, which shares its other nodes with t. A nil change
// deletes its key.
func (t *Tree[T]) With(changes map[string]*Item[T]) Tree[T] {
	level := t.apply(nil, slices.Sorted(maps.Keys(changes)), changes)
	for len(level) > 1 {
		level = appendParents(nil, level)
	}
	if len(level) == 0 {
		return Tree[T]{}
	}

	root := level[0]
	for len(root.children) == 1 {
		root = root.children[0]
	}
	return *root
}

// apply appends the nodes that replace t once the given keys, which are sorted, have changed.
func (t *Tree[T]) apply(level []*Tree[T], keys []string, changes map[string]*Item[T]) []*Tree[T] {
	if t.children == nil {
		merged := mergeItems(t.items, keys, changes)
		for len(merged) > 0 {
			n := nextWidth(len(merged))
			// A shared array would keep the replaced items of other leaves in memory.
			level, merged = append(level, &Tree[T]{items: slices.Clone(merged[:n])}), merged[n:]
		}
		return level
	}

	children := make([]*Tree[T], 0, len(t.children)+1)
	for i, child := range t.children {
		n := len(keys)
		if i+1 < len(t.items) {
			n, _ = slices.BinarySearch(keys, t.items[i+1].Key)
		}
		if n == 0 {
			children = append(children, child)
		} else {
			children, keys = child.apply(children, keys[:n], changes), keys[n:]
		}
	}
	return appendParents(level, children)
}

// appendParents appends as few nodes as can hold the children.
func appendParents[T any](level, children []*Tree[T]) []*Tree[T] {
	for len(children) > 0 {
		n := nextWidth(len(children))
		parent := &Tree[T]{items: make([]*Item[T], n), children: slices.Clone(children[:n])}
		for i, child := range parent.children {
			parent.items[i] = child.items[0]
		}
		level, children = append(level, parent), children[n:]
	}
	return level
}

// nextWidth returns how many of n items go into the next node, so that all nodes are about equally wide.
func nextWidth(n int) int {
	nodes := (n + width - 1) / width
	return n / nodes
}

func searchItems[T any](items []*Item[T], key string) (int, bool) {
	return slices.BinarySearchFunc(items, key, func(it *Item[T], key string) int { return strings.Compare(it.Key, key) })
}

// mergeItems returns a copy of items with the changes of the sorted keys applied.
func mergeItems[T any](items []*Item[T], keys []string, changes map[string]*Item[T]) []*Item[T] {
	merged := make([]*Item[T], 0, len(items)+len(keys))
	for _, key := range keys {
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
