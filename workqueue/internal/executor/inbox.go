package executor

import (
	"slices"
	"sync"
	"sync/atomic"
)

// inbox is a queue without a bound that anybody pushes to and takes from, oldest first.
//
// It has two parts, so that those who push and those who take seldom meet: jobs are pushed to
// fresh and taken from the backlog, and who finds that empty exchanges the two. A lock-free stack
// that is linked through the jobs has to be turned around, and makes BenchmarkExecutor a sixth slower.
type inbox struct {
	_     [64]byte
	in    sync.Mutex // guards fresh
	fresh []*Job
	count atomic.Int64 // of both parts
	_     [64]byte

	out     sync.Mutex // guards what follows; taken before in
	backlog []*Job
	taken   int // of backlog, at its front
	_       [64]byte
}

// maxSpare is the most room for jobs that an empty part keeps: one burst must not cost memory for ever.
const maxSpare = 16 << 10

func (q *inbox) len() int { return int(q.count.Load()) }

func (q *inbox) push(jobs ...*Job) {
	q.in.Lock()
	for _, j := range jobs { // mostly one, for which a copy of the slice takes longer
		q.fresh = append(q.fresh, j)
	}
	// Under the lock, so that the count is never below zero, nor above it without a job to take.
	q.count.Add(int64(len(jobs)))
	q.in.Unlock()
}

// unshift puts a job back at the front.
func (q *inbox) unshift(j *Job) {
	q.out.Lock()
	defer q.out.Unlock()
	if q.taken > 0 {
		q.taken--
		q.backlog[q.taken] = j
	} else {
		q.backlog = slices.Insert(q.backlog, 0, j)
	}
	q.count.Add(1)
}

// take moves the oldest jobs to buf, and returns how many.
func (q *inbox) take(buf []*Job) (n int) {
	if q.len() == 0 {
		return 0
	}
	q.out.Lock()
	defer q.out.Unlock()
	if n = q.shift(buf); n < len(buf) {
		q.in.Lock()
		q.backlog, q.fresh = q.fresh, q.backlog
		q.in.Unlock()
		n += q.shift(buf[n:])
	}
	q.count.Add(-int64(n))
	return n
}

// shift is take for the backlog alone. out is held.
func (q *inbox) shift(buf []*Job) int {
	n := copy(buf, q.backlog[q.taken:])
	clear(q.backlog[q.taken:][:n])
	if q.taken += n; q.taken < len(q.backlog) {
		return n
	}
	if q.backlog, q.taken = q.backlog[:0], 0; cap(q.backlog) > maxSpare {
		q.backlog = nil
	}
	return n
}
