package machine

// chain is a list that is linked through its elements: they leave from anywhere in one
// step, and cost nothing beyond themselves. at says where an element has its links to the
// others, for it can be in several chains at a time. An element that is not in a chain
// must not be removed from it: its empty links would make the chain forget all others.
type chain[T any] struct{ first, last *T }

type links[T any] struct{ prev, next *T }

func (c *chain[T]) push(x *T, at func(*T) *links[T]) {
	*at(x) = links[T]{prev: c.last}
	if c.last == nil {
		c.first = x
	} else {
		at(c.last).next = x
	}
	c.last = x
}

func (c *chain[T]) remove(x *T, at func(*T) *links[T]) {
	l := at(x)
	if l.prev == nil {
		c.first = l.next
	} else {
		at(l.prev).next = l.next
	}
	if l.next == nil {
		c.last = l.prev
	} else {
		at(l.next).prev = l.prev
	}
	*l = links[T]{}
}
