package table

// List is a list that is linked through its elements: they leave from anywhere in one
// step, and cost nothing beyond themselves. at says where an element has its links to the
// others, for it can be in several lists at a time. An element that is not in a list
// must not be removed from it: its empty links would make the list forget all others.
type List[T any] struct{ First, Last *T }

// Links are the neighbors of an element in one List.
type Links[T any] struct{ Prev, Next *T }

// Push adds x at the end.
func (c *List[T]) Push(x *T, at func(*T) *Links[T]) {
	*at(x) = Links[T]{Prev: c.Last}
	if c.Last == nil {
		c.First = x
	} else {
		at(c.Last).Next = x
	}
	c.Last = x
}

// Remove takes x out.
func (c *List[T]) Remove(x *T, at func(*T) *Links[T]) {
	l := at(x)
	if l.Prev == nil {
		c.First = l.Next
	} else {
		at(l.Prev).Next = l.Next
	}
	if l.Next == nil {
		c.Last = l.Prev
	} else {
		at(l.Next).Prev = l.Prev
	}
	*l = Links[T]{}
}
