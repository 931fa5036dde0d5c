package forkjoin

import (
	"context"
	"runtime"
	"slices"
	"sync/atomic"

	"github.com/clatter-go/clatter/workqueue/internal/deque"
)

// function is what waits to be run, or to be joined.
type function interface {
	call(*Worker) // runs it and tells those who wait; a panic goes through
	drop(*Worker) // tells those who wait that it will never be
}

// task is a function with its run, which a thief has to know. The zero value is none.
type task struct {
	function
	run *run
}

// spawned is the beginning of a run, or what Spawn was given. It is one word, so that it becomes a
// function without an allocation.
type spawned func(*Worker)

func (f spawned) call(w *Worker) { f(w) }
func (spawned) drop(*Worker)     {}

const ringSize = 1024

// Worker runs functions, one at a time.
//
// Its ring has what the function in hand, and those that it has called, have forked. A
// function that is stolen, or begins a run, finds the ring empty and leaves it empty: so
// what has not been stolen is over with its function, and only stolen ones are counted.
type Worker struct {
	pool   *Pool
	place  uint32 // among the pool's workers
	ring   *deque.Ring[task]
	loot   [ringSize / 2]task
	wakeup chan bool // 1: token of whoever took it off the idle list; true: it counts as searching now
	run    *run      // of the function in hand
	free   any       // the free list that was used last; see frames
	lists  []any     // all of them
	dice   uint32

	raids  atomic.Int32        // thieves that may have taken something and not counted it yet
	serves atomic.Pointer[run] // the run of everything in the ring, for thieves; see enter
}

func newWorker(p *Pool, place uint32) *Worker {
	return &Worker{pool: p, place: place, ring: deque.New[task](ringSize, 0), wakeup: make(chan bool, 1), dice: place*2654435761 + 1}
}

// Context is that of the run, for functions that take long: once it has ended nothing more
// is started, and what runs is waited for. It ends with the run at the latest.
func (w *Worker) Context() context.Context { return w.run.ctx }

// Spawn runs f some time before the run ends, on whichever worker. Nobody joins it.
func (w *Worker) Spawn(f func(*Worker)) { w.push(spawned(f)) }

// push makes f available to thieves; with a full ring it is run at once.
func (w *Worker) push(f function) {
	if !w.ring.Push(task{f, w.run}) {
		w.start(f)
		return
	}
	if p := w.pool; p.parked.Load() != 0 && (p.idlers.Load() != 0 || w.run.resting.Load() != 0) {
		p.wake()
	}
}

// start runs f here, unless its run has stopped.
func (w *Worker) start(f function) {
	if w.run.halted() {
		f.drop(w)
	} else {
		f.call(w)
	}
}

// loop is the goroutine of the worker.
func (w *Worker) loop() {
	defer func() {
		if w.run != nil { // a function has ended our goroutine: another takes over
			w.run = nil
			w.pool.done.Go(w.loop)
		}
	}()
	for {
		t := w.find()
		if t.run == nil {
			return
		}
		w.enter(t.run)
		w.do(t)
		w.serves.Store(nil) // or the run's context would stay alive
	}
}

// enter dedicates the empty ring to r. It waits for thieves that may still expect the previous run there.
func (w *Worker) enter(r *run) {
	if w.serves.Load() == r {
		return
	}
	w.serves.Store(r)
	for w.raids.Load() != 0 {
		runtime.Gosched()
	}
}

// find waits for something to do; none when the pool is closed.
func (w *Worker) find() task {
	p := w.pool
	for looking := p.searching.Enter(); ; looking = w.park(looking) {
		t, over := p.first()
		if t.run == nil && looking {
			t = w.steal()
		}
		if t.run == nil && !over {
			continue
		}
		if looking && p.searching.Leave() {
			p.wake() // there may be more
		}
		return t
	}
}

// park waits until somebody has work, or the pool is closed. It is told whether the worker counts as
// searching, and returns whether it does then.
func (w *Worker) park(looking bool) bool {
	p := w.pool
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return looking
	}
	p.idle = append(p.idle, w)
	p.idlers.Add(1)
	p.parked.Add(1)
	p.mu.Unlock()
	// Announced before it looks once more: whoever adds work looks for the parked after that.
	if looking {
		p.searching.Leave()
	}
	if p.stealable() || p.begun() {
		p.wake()
	}
	return <-w.wakeup || p.searching.Enter()
}

// rest sleeps until x has ended or its run has something to steal, which it returns.
func (w *Worker) rest(x joined) (t task) {
	p := w.pool
	p.mu.Lock()
	p.resting = append(p.resting, w)
	w.run.resting.Add(1)
	p.parked.Add(1)
	p.mu.Unlock()
	// Looked at once more, now that others can see it here. If it cannot be lifted somebody else has
	// done so, and the token that is on its way must be taken.
	if (x.over() || w.canHelp()) && p.lift(w) {
		return task{}
	}
	if <-w.wakeup {
		t = w.steal()
		// There may be more, or a run that came meanwhile and that this worker cannot begin.
		if p.searching.Leave() && (t.run != nil || p.begun() || p.stealable()) {
			p.wake()
		}
	}
	return t
}

// rouse wakes a worker that waits for a frame, if it sleeps.
func (w *Worker) rouse() {
	if w.pool.lift(w) {
		w.wakeup <- false
	}
}

// lift takes a worker off the resting list; false: it is not there, or somebody else has.
func (p *Pool) lift(w *Worker) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.resting, w)
	if i < 0 {
		return false
	}
	p.removeResting(i)
	return true
}

// stealable reports whether a ring has something.
func (p *Pool) stealable() bool {
	return slices.ContainsFunc(p.workers, func(w *Worker) bool { return w.ring.Len() > 0 })
}

// canHelp reports whether a ring has something that w may steal.
func (w *Worker) canHelp() bool { return slices.ContainsFunc(w.pool.workers, w.canRob) }

// canRob reports whether the victim has something for w. A worker inside a Join keeps to its run, which
// would otherwise have to wait until the stolen work of another run is finished.
func (w *Worker) canRob(victim *Worker) bool {
	return victim.ring.Len() > 0 && (w.run == nil || victim.serves.Load() == w.run)
}

// begun reports whether a run waits for its first worker, and one is idle.
func (p *Pool) begun() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.inbox) > 0 && len(p.idle) > 0
}

// steal takes half of what waits at another worker, and returns the oldest of it.
func (w *Worker) steal() task {
	// The generator of Numerical Recipes. Its low bits repeat soon, so that they are shifted out below.
	w.dice = w.dice*1664525 + 1013904223
	all := w.pool.workers
	from := int(w.dice>>8) % len(all)
	for i := range all {
		if victim := all[(from+i)%len(all)]; victim != w && w.canRob(victim) {
			if t := w.rob(victim); t.run != nil {
				return t
			}
		}
	}
	return task{}
}

// raid moves half of the victim's ring to w.loot, and returns how many tasks that is. They belong to one
// run, and are counted there before the victim can find its ring empty and its run over.
func (w *Worker) raid(victim *Worker) (n int) {
	victim.raids.Add(1)
	defer victim.raids.Add(-1)
	for again := w.canRob(victim); again; { // from here on the victim cannot enter another run
		n, again = victim.ring.Steal(w.loot[:])
	}
	if n > 0 {
		w.loot[0].run.pending.Add(1)
	}
	return n
}

// rob returns the oldest task of a raid, and puts the others into w's ring.
func (w *Worker) rob(victim *Worker) task {
	n := w.raid(victim)
	if n == 0 {
		return task{}
	}
	t := w.loot[0]
	w.enter(t.run)
	for _, more := range w.loot[1:n] { // they are over with the first, as if that had forked them
		// Our ring is empty and twice as large, so that only thieves who are still copying out of it
		// can be in the way; they wait for nobody.
		for !w.ring.Push(more) {
			runtime.Gosched()
		}
	}
	clear(w.loot[:n])
	return t
}

// do runs a function that was stolen or begins a run, and all that it leaves behind.
func (w *Worker) do(t task) {
	outer, r := w.run, t.run
	w.run = r
	defer r.settle()
	returned := false
	defer func() {
		if returned {
			w.run = outer
			return
		}
		// A panic, or the end of the goroutine: recover tells them apart.
		value := recover()
		if err := caught(value); err != nil {
			r.fail(err)
		}
		// Who was unwound may be here before the run knows why, and nothing that is left may be run in
		// here: nobody would recover its panic.
		r.stopped.Store(true)
		w.drain()
		if value != nil {
			w.run = outer
		}
	}()
	w.start(t.function)
	w.drain()
	returned = true
}

// drain runs or drops what is left in the ring, and waits for thieves to have counted.
func (w *Worker) drain() {
	for {
		t, ok := w.ring.Pop()
		switch {
		case !ok && w.raids.Load() == 0:
			return
		case !ok:
			runtime.Gosched()
		default:
			w.start(t.function)
		}
	}
}
