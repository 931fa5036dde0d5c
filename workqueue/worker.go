package workqueue

import (
	"math/rand/v2"
	"runtime"
	"sync/atomic"

	"github.com/clatter-go/clatter/internal/deque"
)

const (
	ringSize = 256
	refill   = 64 // most jobs moved from the inbox at once
)

// worker runs one job at a time.
type worker struct {
	executor *executor
	pool     *pool
	ring     *deque.Ring[*job]
	wakeup   chan struct{} // 1: token of whoever took it off the idle list
	// An array of its own, since a worker that steals must not allocate; half a ring is the most
	// that a steal can yield.
	loot     [ringSize / 2]*job
	finished bool // its loop returned
	current  atomic.Pointer[job]
	leash    atomic.Pointer[leash] // of the current job, if it is volatile
	leashes  []leash               // to be used
	began    atomic.Int64          // the running attempt, Unix ns; 0 while there is none
}

// next returns the job to run, or nil when the pool stops.
func (w *worker) next() *job {
	x := w.executor
	for looking := false; ; {
		if w.pool.stopped() {
			// Whoever added a job meanwhile saw this worker searching and woke nobody.
			if looking {
				x.searching.Leave()
				x.wake()
			}
			return nil
		}
		if j := w.take(looking); j != nil {
			// Looked at again with the job in hand: a pool that was dismissed in between must not start
			// it, because its Handle call has promised to start nothing more.
			if w.pool.stopped() {
				x.inbox.push(j)
				continue
			}
			x.ready.Add(-1)
			// The last searcher to find something wakes the next one, because whoever added jobs
			// meanwhile saw it searching and woke nobody.
			if looking && x.searching.Leave() && x.ready.Load() > 0 {
				x.wake()
			}
			return j
		}
		if !looking && x.searching.Enter() {
			looking = true
			continue
		}
		looking = w.park(looking)
	}
}

// park waits until there may be work; true: and counts as searching.
func (w *worker) park(looking bool) bool {
	x := w.executor
	x.mu.Lock()
	x.idle = append(x.idle, w)
	x.parked.Add(1)
	x.mu.Unlock()
	// Parked first and only then no longer searching: in the other order a job could be added
	// between the two by somebody who sees neither a searcher nor a sleeper.
	if looking {
		x.searching.Leave()
	}
	// Now the keeper may be asked for more, since nothing is here. It does not block.
	x.keeper.hungry()
	if x.ready.Load() > 0 { // it came in between, or is being moved
		x.wake() // mostly this worker, which parked last
		runtime.Gosched()
	}
	select {
	case <-w.wakeup:
		return true
	case <-w.pool.stopping:
		if x.unpark(w) {
			return false
		}
		// Who took us off the list is about to send: not taking it would leave a token for a worker
		// that is gone.
		<-w.wakeup // on its way
		return true
	}
}

// take looks for a job where that costs the least and disturbs nobody: in the own ring, then in
// the inbox, and in the rings of others last, if it counts as searching.
func (w *worker) take(looking bool) *job {
	if j, ok := w.ring.Shift(); ok {
		return j
	}
	first := w.executor.inbox.take()
	if first == nil && looking {
		return w.steal()
	}
	if first == nil {
		return nil
	}
	// A fair share and no more: a worker that took all of the inbox would have to be stolen from
	// at once.
	share := min(w.executor.ready.Load()/int64(max(1, len(w.executor.crew()))), refill)
	for range share - 1 {
		j := w.executor.inbox.take()
		if j == nil {
			break
		}
		w.keep(j)
	}
	return first
}

// keep puts j in the ring, or where anybody finds it.
func (w *worker) keep(j *job) {
	if !w.ring.Push(j) {
		w.executor.inbox.push(j)
	}
}

// steal takes half of another worker's ring.
func (w *worker) steal() *job {
	crew := w.executor.crew()
	if len(crew) == 0 || w.executor.ready.Load() == 0 { // one look, for what may be thousands of rings
		return nil
	}
	// From a random place on, or all thieves would rob the first worker.
	from := rand.IntN(len(crew))
	for i := range crew {
		victim := crew[(from+i)%len(crew)]
		if victim == w {
			continue
		}
		n, again := victim.ring.Steal(w.loot[:])
		for again {
			n, again = victim.ring.Steal(w.loot[:])
		}
		if n == 0 {
			continue
		}
		for _, j := range w.loot[1:n] {
			w.keep(j)
		}
		first := w.loot[0]
		// Or the array would keep the jobs, and all they hold, until the next steal.
		clear(w.loot[:n])
		return first
	}
	return nil
}
