package taskstore

import "github.com/clatter-go/clatter/internal/machine/internal/table"

// Chain names one pair of a task's links, and is the place of the first among its words. A task is in at most one
// list of each chain.
type Chain uint8

// The chains. Few tasks need the later ones.
const (
	InPlace      Chain = 0 // the tasks in one state
	InQueue      Chain = 2 // all tasks of a queue
	InAccount    Chain = 5 // all tasks of a fair key
	InHolding    Chain = 7 // its finished tasks
	AmongHolders Chain = 9 // the tasks that have had a unique key
)

// The words of a task are its links, and its place among the alarms.
const (
	alarmWord   = 4
	commonWords = 5
	allWords    = 11
)

// Node is what the store keeps in a resident task.
type Node struct {
	ref    Ref
	common [commonWords]Ref
	rare   *rareWords // nil until it joins one of their chains
}

type rareWords struct {
	words [allWords - commonWords]Ref
	width uint8 // up to the last chain that the task has joined
}

// Ref returns 0 for a task that was removed.
func (n *Node) Ref() Ref { return n.ref }

func (n *Node) word(i Chain) *Ref {
	if i < commonWords {
		return &n.common[i]
	}
	return &n.rare.words[i-commonWords]
}

// width returns how many words the task needs while it is packed.
func (n *Node) width() uint8 {
	switch {
	case n.rare != nil:
		return n.rare.width
	case n.common[alarmWord] != 0:
		return commonWords
	}
	return alarmWord
}

func (n *Node) widen(width uint8) {
	if width <= commonWords {
		return
	}
	if n.rare == nil {
		n.rare = new(rareWords)
	}
	n.rare.width = max(n.rare.width, width)
}

func (s *Store) word(r Ref, i Chain) *Ref {
	p := s.pages[r/pageSize]
	if p.resident&r.bit() != 0 {
		return p.nodes[r%pageSize].word(i)
	}
	return &p.pack.wordsOf(r)[i]
}

// List is a doubly linked list of tasks. The zero value is empty.
type List struct{ First, Last Ref }

// Prev returns the task before r in its list of a chain, or 0.
func (s *Store) Prev(r Ref, c Chain) Ref { return *s.word(r, c) }

// Next returns the task after r in its list of a chain, or 0.
func (s *Store) Next(r Ref, c Chain) Ref { return *s.word(r, c+1) }

// Push adds a task at the end of a list.
func (s *Store) Push(l *List, c Chain, n *Node) { s.insert(l, c, n, l.Last, 0) }

// InsertAfter adds a task behind prev, or at the front if that is 0.
func (s *Store) InsertAfter(l *List, c Chain, n *Node, prev Ref) {
	next := l.First
	if prev != 0 {
		next = s.Next(prev, c)
	}
	s.insert(l, c, n, prev, next)
}

func (s *Store) insert(l *List, c Chain, n *Node, prev, next Ref) {
	n.widen(uint8(c) + 2)
	*n.word(c), *n.word(c + 1) = prev, next
	s.point(l, c, prev, n.ref, next, n.ref)
}

// Unlink takes a task out of a list that has it.
func (s *Store) Unlink(l *List, c Chain, n *Node) {
	prev, next := n.word(c), n.word(c+1)
	s.point(l, c, *prev, *next, *next, *prev)
	*prev, *next = 0, 0
}

// point sets the link forward of prev and the link backward of next. The list stands in for a missing one.
func (s *Store) point(l *List, c Chain, prev, forward, next, backward Ref) {
	if prev == 0 {
		l.First = forward
	} else {
		*s.word(prev, c+1) = forward
	}

	if next == 0 {
		l.Last = backward
	} else {
		*s.word(next, c) = backward
	}
}

// BeforeWrite calls the write barrier of a task whose successor is about to change. It may be packed, and r may be 0.
func (s *Store) BeforeWrite(b *table.Barrier, r Ref) {
	if r != 0 {
		b.BeforeWriteNumber(uint64(s.ID(r)))
	}
}
