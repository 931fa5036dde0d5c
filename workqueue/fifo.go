package workqueue

// fifo is a queue in one piece of memory, which is used again.
type fifo[T any] struct {
	all  []T
	gone int // of all, at the front
}

func (q *fifo[T]) len() int { return len(q.all) - q.gone }

// list returns what waits, the oldest first, until the next push.
func (q *fifo[T]) list() []T { return q.all[q.gone:] }

func (q *fifo[T]) push(v T) {
	if len(q.all) == cap(q.all) && q.gone > len(q.all)/2 {
		n := copy(q.all, q.all[q.gone:])
		clear(q.all[n:])
		q.all, q.gone = q.all[:n], 0
	}
	q.all = append(q.all, v)
}

// drop takes the n oldest out.
func (q *fifo[T]) drop(n int) {
	clear(q.all[q.gone : q.gone+n])
	if q.gone += n; q.gone == len(q.all) {
		q.all, q.gone = q.all[:0], 0
	}
}
