package table

import "slices"

// HeapItem is an element of a heap.
type HeapItem[T any] interface {
	Less(T) bool
	SetIndex(i int) // called whenever the element comes to lie at i
}

// Heap is a binary min-heap whose elements know their places, so that one can be moved or
// removed in O(log n). Its order is total by Less, so equal contents come out in equal
// order whatever the history.
//
// Were two elements equal, they would come out as they went in, which differs between a
// replica that applied the log and one that has read a snapshot.
type Heap[T HeapItem[T]] []T

// Push adds an element.
func (h *Heap[T]) Push(x T) {
	*h = append(*h, x)
	h.up(len(*h) - 1)
}

// Smallest returns the least elements in order. However many there are, it looks at no more
// than twice as many as it returns.
func (h Heap[T]) Smallest(most int) (all []T) {
	next := []int{0} // places of those that may come next, in their order
	for len(next) > 0 && next[0] < len(h) && len(all) < most {
		i := next[0]
		next = next[1:]
		all = append(all, h[i])
		for child := 2*i + 1; child <= min(2*i+2, len(h)-1); child++ {
			at, _ := slices.BinarySearchFunc(next, child, func(a, b int) int {
				if h[a].Less(h[b]) {
					return -1
				}
				return 1
			})
			next = slices.Insert(next, at, child)
		}
	}
	return all
}

// Visit calls visit for the least element, and for the children of each element for which it returns true. So it
// reaches all elements below a limit, in any order, and looks at no more than twice as many.
func (h Heap[T]) Visit(visit func(T) bool) { h.visitFrom(0, visit) }

func (h Heap[T]) visitFrom(i int, visit func(T) bool) {
	if i < len(h) && visit(h[i]) {
		h.visitFrom(2*i+1, visit)
		h.visitFrom(2*i+2, visit)
	}
}

// Fix restores the order after the element at i changed.
func (h *Heap[T]) Fix(i int) {
	if h.down(i) == i {
		h.up(i)
	}
}

// Remove takes the element at i out.
func (h *Heap[T]) Remove(i int) T {
	old := *h
	x, last := old[i], len(old)-1
	old[i] = old[last]
	var zero T
	old[last] = zero
	*h = old[:last]
	if i < last {
		h.Fix(i)
	}
	return x
}

// up moves the element at i towards the front, to behind one that is less.
func (h *Heap[T]) up(i int) {
	a := *h
	x := a[i]
	for i > 0 && x.Less(a[(i-1)/2]) {
		a[i] = a[(i-1)/2]
		a[i].SetIndex(i)
		i = (i - 1) / 2
	}
	a[i] = x
	x.SetIndex(i)
}

// down moves the element at i towards the end, and returns where it came to lie.
func (h *Heap[T]) down(i int) int {
	a := *h
	x := a[i]
	for {
		child := 2*i + 1
		if child >= len(a) {
			break
		}
		if child+1 < len(a) && a[child+1].Less(a[child]) {
			child++
		}
		if !a[child].Less(x) {
			break
		}
		a[i] = a[child]
		a[i].SetIndex(i)
		i = child
	}
	a[i] = x
	x.SetIndex(i)
	return i
}
