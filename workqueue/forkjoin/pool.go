package forkjoin

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/clatter-go/clatter/workqueue/internal/deque"
)

// ErrClosed is returned by Run on a pool that was closed.
var ErrClosed = errors.New("the pool is closed")

// PanicError is a panic of a function of a run.
type PanicError struct {
	Value any    // nil after runtime.Goexit
	Stack []byte // where it happened
}

// Error says what the panic was, with its stack.
func (e *PanicError) Error() string {
	if e.Value == nil {
		return fmt.Sprintf("a forked function ended its goroutine\n%s", e.Stack)
	}
	return fmt.Sprintf("panic: %v\n%s", e.Value, e.Stack)
}

// Unwrap returns the panic's value if that is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// Pool is a number of workers. Make one with [New].
type Pool struct {
	workers []*Worker
	done    sync.WaitGroup

	searching deque.Searchers
	parked    atomic.Int32 // workers on the two lists
	idlers    atomic.Int32 // workers on the idle list

	mu      sync.Mutex // guards what follows
	inbox   []task     // the beginnings of runs
	idle    []*Worker  // that have nothing to do
	resting []*Worker  // that wait for a function somebody has stolen: they steal only within their run
	closed  bool
}

// New returns a pool of so many workers, as many as processors may be used if workers is
// not positive. [Pool.Close] ends them.
func New(workers int) *Pool {
	if workers <= 0 {
		workers = runtime.GOMAXPROCS(0)
	}
	p := &Pool{workers: make([]*Worker, workers)}
	p.searching.Processors = min(workers, runtime.GOMAXPROCS(0))
	for i := range p.workers {
		p.workers[i] = newWorker(p, uint32(i))
	}
	for _, w := range p.workers {
		p.done.Go(w.loop)
	}
	return p
}

// Close waits for the runs that have begun and ends the workers. It may be called again.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	idle := p.idle
	p.idle = nil
	p.idlers.Store(0)
	p.parked.Add(-int32(len(idle)))
	p.mu.Unlock()
	// Not those who rest: they wait for a function of a run that goes on, and are needed for it.
	for _, w := range idle {
		w.wakeup <- false
	}
	p.done.Wait()
}

// run is one call of Run.
type run struct {
	ctx     context.Context
	pending atomic.Int64 // its beginning, and functions that were stolen and have not returned
	stopped atomic.Bool  // nothing more is started
	resting atomic.Int32 // its workers on the resting list
	over    chan struct{}

	mu  sync.Mutex // guards err
	err error
}

// halted reports whether nothing more is to be started. It asks ctx itself: an AfterFunc has to wait
// for a processor, of which the workers may have all.
func (r *run) halted() bool {
	if r.stopped.Load() {
		return true
	}
	if r.ctx.Err() == nil {
		return false
	}
	r.fail(context.Cause(r.ctx))
	return true
}

// fail keeps the first reason and stops the run.
func (r *run) fail(err error) {
	r.mu.Lock()
	if r.err == nil {
		r.err = err
	}
	r.mu.Unlock()
	r.stopped.Store(true)
}

// settle counts what has returned. The last one ends the run.
func (r *run) settle() {
	if r.pending.Add(-1) == 0 {
		close(r.over)
	}
}

// Run calls f on a worker and returns when f and everything that it forked and spawned has
// returned. The error is a [*PanicError], the cause of the end of ctx, or [ErrClosed]. A
// function of a run must not call Run: it would wait for a worker, and be one.
func (p *Pool) Run(ctx context.Context, f func(*Worker)) error {
	if f == nil {
		return errors.New("run: the function is nil")
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	// One of its own answers halted with one load, whatever the caller's is made of.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &run{ctx: ctx, over: make(chan struct{})}
	r.pending.Store(1)
	if !p.begin(task{spawned(f), r}) {
		return ErrClosed
	}
	defer context.AfterFunc(ctx, func() {
		r.fail(context.Cause(ctx))
		if p.withdraw(r) {
			r.settle()
		}
	})()
	<-r.over
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

func (p *Pool) begin(t task) bool {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return false
	}
	p.inbox = append(p.inbox, t)
	p.mu.Unlock()
	p.wake()
	return true
}

// withdraw takes back the beginning of a run; false: a worker has it.
func (p *Pool) withdraw(r *run) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.inbox, func(t task) bool { return t.run == r })
	if i >= 0 {
		p.inbox = slices.Delete(p.inbox, i, i+1)
	}
	return i >= 0
}

// first takes the beginning of the oldest run that waits; over says that none will come.
func (p *Pool) first() (t task, over bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.inbox) == 0 {
		return t, p.closed
	}
	t = p.inbox[0]
	p.inbox = slices.Delete(p.inbox, 0, 1)
	return t, false
}

// wake wakes a parked worker if none is looking for work. One that finds work wakes the next.
func (p *Pool) wake() {
	for again := true; again && p.parked.Load() != 0 && p.searching.First(); {
		p.mu.Lock()
		if w := p.unpark(); w != nil {
			p.mu.Unlock()
			w.wakeup <- true
			return
		}
		// Under the lock: the next worker to park must not find a searcher that does not search.
		p.searching.Leave()
		again = slices.ContainsFunc(p.resting, (*Worker).canHelp) // a fork since unpark has woken nobody
		p.mu.Unlock()
	}
}

// unpark takes an idle worker off its list, or else a resting one whose run has work. It returns nil
// if there is neither. p.mu is held.
func (p *Pool) unpark() *Worker {
	if n := len(p.idle); n > 0 {
		w := p.idle[n-1]
		p.idle = p.idle[:n-1]
		p.idlers.Add(-1)
		p.parked.Add(-1)
		return w
	}
	for i, w := range slices.Backward(p.resting) {
		if w.canHelp() {
			p.removeResting(i)
			return w
		}
	}
	return nil
}

// removeResting takes a worker off the resting list. p.mu is held.
func (p *Pool) removeResting(i int) {
	p.resting[i].run.resting.Add(-1)
	p.resting = slices.Delete(p.resting, i, i+1)
	p.parked.Add(-1)
}

// caught turns the end of a function that did not return into an error; nil for one that
// was unwound because its run had failed before.
func caught(value any) error {
	if _, unwound := value.(unwinding); unwound {
		return nil
	}
	return &PanicError{Value: value, Stack: debug.Stack()}
}

// unwinding is the panic of who joins what will never be.
type unwinding struct{}

func (unwinding) Error() string { return "the run has ended: see the error of Run" }
