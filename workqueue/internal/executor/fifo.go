package executor

// FIFO is a queue in one piece of memory, which is used again.
type FIFO[T any] struct {
	all  []T
	gone int // of all, at the front
}

func (q *FIFO[T]) Len() int { return len(q.all) - q.gone }

// List returns what waits, the oldest first, until the next Push.
func (q *FIFO[T]) List() []T { return q.all[q.gone:] }

func (q *FIFO[T]) Push(v T) {
	if len(q.all) == cap(q.all) && q.gone > len(q.all)/2 {
		n := copy(q.all, q.all[q.gone:])
		clear(q.all[n:])
		q.all, q.gone = q.all[:n], 0
	}
	q.all = append(q.all, v)
}

// Drop takes the n oldest out.
func (q *FIFO[T]) Drop(n int) {
	clear(q.all[q.gone : q.gone+n])
	if q.gone += n; q.gone == len(q.all) {
		q.all, q.gone = q.all[:0], 0
	}
}
