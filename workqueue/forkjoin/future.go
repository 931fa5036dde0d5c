package forkjoin

import (
	"runtime"
	"sync/atomic"
)

// Future is a function that was forked and not joined yet. It is joined once, by the
// function that forked it or by one that it calls.
type Future[A, R any] struct {
	frame *frame[A, R]
	turn  uint64
}

// frame is what a forked function needs to be run by somebody else. It is used again after
// it was joined: turn tells a Future of an earlier use.
type frame[A, R any] struct {
	f     func(*Worker, A) R
	turn  uint64
	next  *frame[A, R]  // in a free list
	state atomic.Uint32 // once it has ended the frame may be in use again
	arg   A
	value R
}

// States of a frame.
const (
	waiting uint32 = iota // in a ring, or with whoever stole it
	finished
	dropped // it will never be run, or has not returned
	awaited // as waiting, by a worker that may sleep: its place in the pool is added
)

// frames is a free list of one type of frame. It belongs to a worker.
type frames[A, R any] struct{ first *frame[A, R] }

// framesOf returns the worker's free list of a type. A computation mostly forks functions
// of one type, so the list that was used last is looked at first.
func framesOf[A, R any](w *Worker) *frames[A, R] {
	if l, ok := w.free.(*frames[A, R]); ok {
		return l
	}
	for _, l := range w.lists {
		if l, ok := l.(*frames[A, R]); ok {
			w.free = l
			return l
		}
	}
	l := &frames[A, R]{}
	w.free, w.lists = l, append(w.lists, l)
	return l
}

// Fork lets f(arg) be run by whoever has nothing to do, until it is joined.
func Fork[A, R any](w *Worker, f func(*Worker, A) R, arg A) Future[A, R] {
	l := framesOf[A, R](w)
	x := l.first
	if x == nil {
		x = &frame[A, R]{}
	} else {
		l.first, x.next = x.next, nil
	}
	x.f, x.arg = f, arg
	w.push(x)
	return Future[A, R]{x, x.turn}
}

// Join returns what the forked function returns. If nobody has begun with it, it is run now;
// if somebody has, the worker helps with the same run until that has returned. A second Join of
// one Future, and one of a Future that no Fork returned, panic.
func (f Future[A, R]) Join(w *Worker) R {
	x := f.frame
	if x == nil || x.turn != f.turn {
		panic("forkjoin: this future was joined before, or no Fork has returned it")
	}
	for !x.over() {
		t, ok := w.ring.Pop()
		if !ok {
			w.await(x)
			break
		}
		if t.function != function(x) { // forked later, and not joined yet
			w.start(t.function)
			continue
		}
		if w.run.halted() {
			panic(unwinding{})
		}
		r := x.f(w, x.arg)
		x.recycle(w)
		return r
	}
	if x.state.Load() == dropped {
		panic(unwinding{})
	}
	r := x.value
	x.recycle(w)
	return r
}

// recycle gives the frame back, with nothing in it that would be kept alive.
func (x *frame[A, R]) recycle(w *Worker) {
	var arg A
	var value R
	x.f, x.arg, x.value = nil, arg, value
	x.state.Store(waiting)
	x.turn++
	l := framesOf[A, R](w)
	x.next, l.first = l.first, x
}

func (x *frame[A, R]) call(w *Worker) {
	how := dropped
	defer func() { x.end(w, how) }() // also after a panic: somebody may wait
	x.value = x.f(w, x.arg)
	how = finished
}

func (x *frame[A, R]) drop(w *Worker) { x.end(w, dropped) }

func (x *frame[A, R]) over() bool {
	s := x.state.Load()
	return s == finished || s == dropped
}

// end tells who waits. The frame is not touched after the swap: it may be another's by then,
// and who is roused for nothing looks again.
func (x *frame[A, R]) end(w *Worker, how uint32) {
	if was := x.state.Swap(how); was >= awaited {
		w.pool.workers[was-awaited].rouse()
	}
}

// announce says that w may sleep until the frame has ended; false: it has.
func (x *frame[A, R]) announce(w *Worker) bool {
	return x.state.CompareAndSwap(waiting, awaited+w.place) || !x.over()
}

// joined is what await needs of a frame.
type joined interface {
	over() bool
	announce(*Worker) bool
}

// await runs other functions of the same run until x has ended. The ring is empty: what x left there was
// stolen with it or run.
func (w *Worker) await(x joined) {
	for idle := 0; !x.over(); {
		if t := w.steal(); t.run != nil {
			w.do(t)
			idle = 0
			continue
		}
		if idle++; idle < 32 { // mostly it is a matter of less than a microsecond
			runtime.Gosched()
			continue
		}
		if !x.announce(w) {
			return
		}
		if t := w.rest(x); t.run != nil {
			w.do(t)
		}
	}
}
