package lag

import (
	"math/bits"
	"runtime"
	"sync/atomic"
	"time"
)

// The run queue counts as long when several of the last eight yields were slow, or the last one very slow.
const (
	slowYield     = 5 * time.Millisecond
	slowYields    = 3
	verySlowYield = 50 * time.Millisecond
)

// witnesses is the number of running Meters that find the run queue long. The queue belongs to the
// process, so all of its nodes share the answer.
var witnesses atomic.Int32

// Queued reports whether goroutines of this process wait behind others that compute. A goroutine that
// yields, or that the network wakes, then waits for all of them, but one that a timer wakes runs next.
func Queued() bool { return witnesses.Load() > 0 }

// Yield lets goroutines that were woken together join a batch, unless the caller would have to wait
// behind the host's computation for it.
func Yield() {
	if !Queued() {
		runtime.Gosched()
	}
}

// runQueue is what one Meter has seen of the run queue.
type runQueue struct {
	slow    uint8 // a bit for each of the last yields
	long    atomic.Bool
	overdue *time.Timer // fires while a very slow yield still waits
	fired   chan struct{}
}

func newRunQueue() *runQueue {
	q := &runQueue{fired: make(chan struct{}, 1)}
	q.overdue = time.AfterFunc(time.Hour, func() {
		q.report(true)
		q.fired <- struct{}{}
	})
	q.overdue.Stop()
	return q
}

func (q *runQueue) sample() {
	began := time.Now()
	q.overdue.Reset(verySlowYield)
	runtime.Gosched()
	if !q.overdue.Stop() {
		<-q.fired
	}
	q.add(time.Since(began))
}

func (q *runQueue) add(yield time.Duration) {
	q.slow <<= 1
	if yield >= slowYield {
		q.slow |= 1
	}
	q.report(bits.OnesCount8(q.slow) >= slowYields || yield >= verySlowYield)
}

func (q *runQueue) report(long bool) {
	switch was := q.long.Swap(long); {
	case long && !was:
		witnesses.Add(1)
	case !long && was:
		witnesses.Add(-1)
	}
}
