// Package taskstore holds the tasks of all queues by ID, with their lists and alarms, and packs those that wait.
//
// Tasks lie in pages of 64 consecutive IDs. A task is either resident, which means that it has a [Node] on the heap,
// or packed: then it is a few bytes in one array of its page, and costs the garbage collector nothing. Lists and
// alarms refer to a task by a [Ref] instead of a pointer, and their links are updated in place. So any task can be
// packed, whatever its neighbors are, and unpacking it leaves them packed.
//
// Packing is only a layout. Replicas need not agree on it, or on the Ref of a task, so neither may reach a snapshot
// or an answer. Reads may run concurrently; a write needs exclusive access.
package taskstore

import (
	"iter"
	"math"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// pageSize is small enough for a page that one old task keeps to cost little more than the task. A set of its tasks
// is a uint64.
const pageSize = 64

// Ref is the place of a task in a store, from Add until Remove. 0 is no task.
type Ref uint32

func (r Ref) bit() uint64 { return 1 << (r % pageSize) }

// Store is the tasks of one state machine.
type Store struct {
	slots  map[command.TaskID]Ref // the first Ref of each page, by the IDs of its tasks / pageSize
	pages  []*page                // by Ref / pageSize
	free   []Ref                  // of the pages that are nil
	count  int
	alarms []alarm

	changed []*page // to be considered for packing, the oldest first
	delay   int     // see SetDelay
	scratch []byte
}

type page struct {
	first command.TaskID
	base  int64            // see Record.Base
	nodes *[pageSize]*Node // nil while no task is resident
	pack  *pack            // nil while no task is packed

	resident, packed uint64
	waiting          uint64 // the resident tasks that are worth packing
	listed           bool   // in Store.changed
}

// New returns an empty store.
func New() *Store {
	return &Store{slots: map[command.TaskID]Ref{}, pages: []*page{nil}, delay: defaultDelay}
}

// Len returns the number of tasks.
func (s *Store) Len() int { return s.count }

// Memory estimates the heap of the pages as if all tasks were resident, so that it is the same on all replicas.
func (s *Store) Memory() uint64 { return uint64(len(s.slots)) * 8 * (pageSize + 8) }

// MaxPages keeps a Ref within 32 bits, with room for the tasks of any command. So many pages take 36 GiB by Memory alone.
const MaxPages = math.MaxUint32/pageSize - 1<<16

// Full reports whether no command may add tasks. It is the same on all replicas.
func (s *Store) Full() bool { return len(s.slots) >= MaxPages }

// Find returns the task of an ID, or 0.
func (s *Store) Find(id command.TaskID) Ref {
	first, ok := s.slots[id/pageSize]
	if !ok {
		return 0
	}

	r := first + Ref(id%pageSize)
	if p := s.pages[r/pageSize]; (p.resident|p.packed)&r.bit() == 0 {
		return 0
	}
	return r
}

// ID returns the ID of a task, or 0 for no task.
func (s *Store) ID(r Ref) command.TaskID {
	if r == 0 {
		return 0
	}
	return s.pages[r/pageSize].first + command.TaskID(r%pageSize)
}

// Resident returns nil for a packed task, and for no task.
func (s *Store) Resident(r Ref) *Node {
	if p := s.pages[r/pageSize]; p != nil && p.nodes != nil {
		return p.nodes[r%pageSize]
	}
	return nil
}

// Add enters a task whose ID is not there. submitted is its wall time.
func (s *Store) Add(id command.TaskID, n *Node, submitted int64) {
	first, ok := s.slots[id/pageSize]
	if !ok {
		first = s.addPage(&page{first: id / pageSize * pageSize, base: submitted})
	}

	n.ref = first + Ref(id%pageSize)
	s.pages[first/pageSize].house(n)
	s.count++
}

func (s *Store) addPage(p *page) (first Ref) {
	if last := len(s.free) - 1; last >= 0 {
		first, s.free = s.free[last], s.free[:last]
		s.pages[first/pageSize] = p
	} else {
		first = Ref(len(s.pages)) * pageSize
		s.pages = append(s.pages, p)
	}

	s.slots[p.first/pageSize] = first
	return first
}

// Remove drops a resident task that has no alarm and is in no list.
func (s *Store) Remove(n *Node) {
	r := n.ref
	p := s.pages[r/pageSize]
	p.evict(r)
	n.ref = 0
	s.count--

	if p.resident|p.packed == 0 {
		delete(s.slots, p.first/pageSize)
		s.pages[r/pageSize] = nil
		s.free = append(s.free, r/pageSize*pageSize)
	}
}

func (p *page) house(n *Node) {
	if p.nodes == nil {
		p.nodes = new([pageSize]*Node)
	}
	p.nodes[n.ref%pageSize] = n
	p.resident |= n.ref.bit()
}

func (p *page) evict(r Ref) {
	p.nodes[r%pageSize] = nil
	p.resident &^= r.bit()
	p.waiting &^= r.bit()
	if p.resident == 0 {
		p.nodes = nil
	}
}

// All yields the tasks in the order of their IDs, which is that of their submits.
func (s *Store) All() iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		for _, number := range table.SortedKeys(s.slots) {
			first := s.slots[number]
			p := s.pages[first/pageSize]
			for i := range members(p.resident | p.packed) {
				if !yield(first + i) {
					return
				}
			}
		}
	}
}
