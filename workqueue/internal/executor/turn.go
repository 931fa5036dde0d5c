package executor

import (
	"runtime"
	"time"
)

const (
	// timeSlice is how long Go lets a goroutine run at least before it preempts it.
	timeSlice = 10 * time.Millisecond
	// rotation is the time in which all workers should have had a turn.
	rotation = 2 * timeSlice
)

// turn is a worker's share of a processor between two yields.
type turn struct {
	ran    time.Duration // since the last yield
	waited time.Duration // in the last yield
	unpaid time.Duration // the same, until the service time includes it
}

// add counts a stint, and returns its length with the wait before it.
func (t *turn) add(stint time.Duration) time.Duration {
	t.ran += stint
	if stint >= timeSlice { // it has blocked or was preempted, so others have run
		t.ran = 0
	}
	stint, t.unpaid = stint+t.unpaid, 0
	return stint
}

// over reports whether it is time to yield. After a long wait the turn is longer, so that workers which
// compete with other goroutines keep most of the share that they would get without yielding.
func (t *turn) over(awake, processors int) bool {
	return awake > processors && t.ran*time.Duration(awake) >= max(rotation, t.waited*4/5)*time.Duration(processors)
}

// share yields between two short tasks if there are more workers than processors. Otherwise each would
// use a whole time slice, and the node's goroutines would wait for all of those at every step.
func (w *worker) share() {
	if x := w.executor; !w.turn.over(len(x.crew())-int(x.Parked.Load()), x.searching.Processors) {
		return
	}
	began := time.Now()
	runtime.Gosched()
	waited := time.Since(began)
	w.turn = turn{waited: waited, unpaid: waited}
}
