package machine

import "slices"

// timed is an element of a heap.
type timed[T any] interface {
	before(T) bool
	placed(i int) // called whenever the element comes to lie at i
}

// heap is a binary min-heap whose elements know their places, so that one can be moved or
// removed in O(log n). Its order is total by before, so equal contents come out in equal
// order whatever the history.
//
// Were two elements equal, they would come out as they went in, which differs between a
// replica that applied the log and one that has read a snapshot.
type heap[T timed[T]] []T

func (h *heap[T]) push(x T) {
	*h = append(*h, x)
	h.up(len(*h) - 1)
}

// first returns the least elements in order. However many there are, it looks at no more
// than twice as many as it returns.
func (h heap[T]) first(most int) (all []T) {
	next := []int{0} // places of those that may come next, in their order
	for len(next) > 0 && next[0] < len(h) && len(all) < most {
		i := next[0]
		next = next[1:]
		all = append(all, h[i])
		for child := 2*i + 1; child <= min(2*i+2, len(h)-1); child++ {
			at, _ := slices.BinarySearchFunc(next, child, func(a, b int) int {
				if h[a].before(h[b]) {
					return -1
				}
				return 1
			})
			next = slices.Insert(next, at, child)
		}
	}
	return all
}

// fix restores the order after the element at i changed.
func (h *heap[T]) fix(i int) {
	if h.down(i) == i {
		h.up(i)
	}
}

// remove takes the element at i out.
func (h *heap[T]) remove(i int) T {
	old := *h
	x, last := old[i], len(old)-1
	old[i] = old[last]
	var zero T
	old[last] = zero
	*h = old[:last]
	if i < last {
		h.fix(i)
	}
	return x
}

// up moves the element at i towards the front, to behind one that is less.
func (h *heap[T]) up(i int) {
	a := *h
	x := a[i]
	for i > 0 && x.before(a[(i-1)/2]) {
		a[i] = a[(i-1)/2]
		a[i].placed(i)
		i = (i - 1) / 2
	}
	a[i] = x
	x.placed(i)
}

// down moves the element at i towards the end, and returns where it came to lie.
func (h *heap[T]) down(i int) int {
	a := *h
	x := a[i]
	for {
		child := 2*i + 1
		if child >= len(a) {
			break
		}
		if child+1 < len(a) && a[child+1].before(a[child]) {
			child++
		}
		if !a[child].before(x) {
			break
		}
		a[i] = a[child]
		a[i].placed(i)
		i = child
	}
	a[i] = x
	x.placed(i)
	return i
}
