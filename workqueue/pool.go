package workqueue

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/handling"
)

// unboundedDrain is how long a node that leaves without a deadline waits for work that has no
// Workers.Drain: reservations, and its volatile tasks on other nodes.
const unboundedDrain = 30 * time.Second

// poolOptions are those of one Handle call.
type poolOptions struct {
	N      int
	Drain  time.Duration
	single bool // the one worker runs one task
}

// pool is the workers of one Handle call.
//
// Its workers stand on the executor beside those of other Handle calls of the queue; they
// differ only in what they run and when they stop.
type pool struct {
	executor *executor
	run      func(ctx context.Context, j *job) *verdict
	ctx      context.Context // of the handlers
	stopping chan struct{}   // closed: nothing more is started
	denied   chan error      // 1: the node may not work on the queue
	over     atomic.Bool     // the same, for who looks before every job
	single   bool            // its worker runs one task
	work     sync.WaitGroup
}

func (p *pool) stopped() bool { return p.over.Load() }

// serve runs workers until ctx ends or the engine stops, hands back what was not
// started, and returns when the handlers have returned.
func (x *executor) serve(ctx context.Context, w poolOptions, run func(ctx context.Context, j *job) *verdict) error {
	e := x.env
	// The handlers' ctx keeps ctx's values and not its end: when ctx ends, running handlers have
	// [Workers].Drain to finish what they have begun.
	handlers, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(nil)
	handlers, returned := handling.Begin(handlers)
	defer returned()
	p := &pool{executor: x, run: run, ctx: handlers, stopping: make(chan struct{}), denied: make(chan error, 1), single: w.single}
	// Counted before anything runs, so that Drain and Close wait for this call.
	if !e.enter() {
		return fmt.Errorf("handle %q: %w", x.queue, consensus.ErrClosed)
	}
	defer e.leave()
	told := sync.OnceFunc(e.undisturbed.Done)
	defer told()
	if ctx.Err() != nil { // or a worker could start a task before it hears of that
		return nil
	}
	crew := make([]*worker, w.N)
	for i := range crew {
		crew[i] = newWorker(p)
	}
	// The crew is replaced as a whole, since thieves walk through it without the lock.
	x.mu.Lock()
	all := slices.Concat(x.crew(), crew)
	x.workers.Store(&all)
	x.staff = append(x.staff, crew...)
	x.mu.Unlock()
	for _, worker := range crew {
		p.start(worker)
	}
	x.keeper.hungry()

	var err error
	select {
	case <-ctx.Done():
	case err = <-p.denied:
		err = fmt.Errorf("handle %q: %w", x.queue, err)
	case <-e.draining:
		err = fmt.Errorf("handle %q: %w", x.queue, consensus.ErrClosed)
	case <-e.ctx.Done():
		err = fmt.Errorf("handle %q: %w", x.queue, consensus.ErrClosed)
	}
	x.ending.Add(1)
	p.over.Store(true)
	close(p.stopping)
	// Stopping is announced before the crew is taken away: a worker that finds itself off the
	// executor must already know why.
	x.dismiss(p)
	if w.single && e.unbounded.Load() {
		w.Drain = unboundedDrain
	}
	interrupt := func() { end(ErrDraining); told() }
	patience := time.AfterFunc(w.Drain, interrupt)
	defer patience.Stop()
	defer context.AfterFunc(e.interrupted, interrupt)()
	defer context.AfterFunc(e.ctx, func() { end(consensus.ErrClosed); told() })()
	p.work.Wait()
	returned()
	x.mu.Lock()
	x.staff = slices.DeleteFunc(x.staff, func(w *worker) bool { return w.pool == p })
	x.mu.Unlock()
	x.ending.Add(-1)
	return err
}

// deny ends the Handle calls of the queue with err.
func (x *executor) deny(err error) {
	for _, w := range x.crew() {
		select {
		case w.pool.denied <- err:
		default:
		}
	}
}

// dismiss takes the pool's workers off the executor, and with the last of them hands
// back what is ready.
func (x *executor) dismiss(p *pool) {
	x.mu.Lock()
	crew := x.crew()
	all := make([]*worker, 0, len(crew))
	for _, w := range crew {
		if w.pool != p {
			all = append(all, w)
		}
	}
	x.workers.Store(&all)
	x.mu.Unlock()
	buf := make([]*job, ringSize)
	for _, w := range crew { // a worker in its handler does not look at its ring for long
		for n, again := 1, false; w.pool == p && (n > 0 || again); {
			n, again = w.ring.Steal(buf)
			x.inbox.push(buf[:n]...)
		}
	}
	// The jobs from the rings are in the inbox now, and may be for somebody who sleeps.
	x.wake()
	x.keeper.hungry()
	if len(all) == 0 {
		x.unload()
	}
}

// unload hands back every ready job that was given to this node.
func (x *executor) unload() {
	var all []*job
	for buf := make([]*job, refill); ; {
		n := x.pull(buf)
		// All of them are taken first: an own one is put back, and would be pulled again and again.
		if all = append(all, buf[:n]...); n == 0 {
			break
		}
	}
	x.handBack(all)
}

func (p *pool) start(w *worker) { p.work.Go(w.loop) }

// loop returns when the pool has stopped. A handler may end the goroutine instead, with
// runtime.Goexit: ended knows that from finished, which is not set then.
func (w *worker) loop() {
	defer w.ended()
	for j := w.next(); j != nil; j = w.next() {
		ran := w.attempt(w.tie(j), j)
		w.untie()
		if ran && w.pool.single {
			break
		}
	}
	w.finished = true
}

// ended puts back what the ring has. A handler that called runtime.Goexit has ended
// the loop: its attempt failed, and another goroutine takes the worker's place.
func (w *worker) ended() {
	w.clockOut()
	if w.finished {
		for j, ok := w.ring.Shift(); ok; j, ok = w.ring.Shift() {
			w.executor.inbox.push(j)
		}
		w.stock(false)
		if len(w.executor.crew()) == 0 {
			w.executor.unload()
		}
		w.executor.wake()
		return
	}
	w.untie()
	// The ring stays: its owner is whoever runs the loop, and the old goroutine has ended.
	w.pool.start(w)
}

var errGoexit = errors.New("handler ended its goroutine")

// attempt runs the handler once; false: the task is ours no more.
func (w *worker) attempt(ctx context.Context, j *job) bool {
	x := w.executor
	ctx, cancel, ok := x.keeper.begin(ctx, j)
	if !ok {
		return false
	}
	defer cancel()
	w.clockIn()
	v := w.pool.run(ctx, j)
	// Before the keeper hears of the end, so that it finds the worker free.
	last := w.ring.Len() == 0 || w.stint.made >= w.stint.most
	if last {
		w.clockOut()
	}
	x.keeper.end(j, *v)
	// Asked for before the last one is gone, because an answer takes a commit or a round trip.
	if low := int(x.low.Load()); last && x.inbox.len() <= low && x.ready() <= low {
		x.keeper.hungry()
	}
	return true
}

// succeeded is the verdict of most attempts, and is never changed. To hand a new one from call to call
// would take a sixth of the time that the executor needs for a task.
var succeeded = &verdict{end: done}

// run makes a typed handler one that runs jobs.
func (q *Queue[T]) run(h Handler[T]) func(ctx context.Context, j *job) *verdict {
	return func(ctx context.Context, j *job) *verdict {
		// The cause tells the handler why, and judge whose fault it was.
		if timeout := j.allowed(&q.executor.cfg).timeout; timeout > 0 {
			limited, cancel := context.WithTimeoutCause(ctx, timeout, ErrTimeout)
			defer cancel()
			ctx = limited
			defer q.executor.giveUp(ctx, j, timeout)()
		}
		t := q.newTask(j)
		returned := false
		var observed attempt
		defer func() {
			// runtime.Goexit is what t.FailNow of a test and some libraries do. It costs the task an attempt
			// and the queue nothing: see worker.ended.
			if !returned {
				observed.end(errGoexit)
				q.executor.keeper.end(j, q.executor.failure(ctx, j, t.checkpoint, errGoexit))
			}
		}()
		if err := decodePayload(j.payload, &t.Payload); err != nil {
			v := q.executor.declineInPool(ctx, reflect.TypeFor[T](), j, err)
			returned = true
			return v
		}
		own, err := observed.begin(ctx, q.executor, j)
		if err == nil {
			err = q.call(own, h, t)
		}
		observed.end(err)
		v := succeeded
		switch {
		case err != nil:
			v = new(q.executor.failure(ctx, j, t.checkpoint, err)) // its Error method may end the goroutine, too
		case t.result != nil:
			v = &verdict{end: done, result: t.result}
		}
		returned = true
		return v
	}
}

// failure is what follows from the error of an attempt, and what the log is told of it.
func (x *executor) failure(ctx context.Context, j *job, checkpoint []byte, err error) verdict {
	v := judge(ctx, x.cfg, j, err)
	if v.end == dead {
		x.dead.tell(x.env, x.queue, j, "a task is dead", v.err)
	}
	// Only failed attempts keep one: a finished task has nothing to resume.
	v.checkpoint = checkpoint
	return v
}

func (q *Queue[T]) newTask(j *job) *Task[T] {
	t := &Task[T]{
		ID: j.id, Attempt: int(j.attempt), OrderKey: j.orderKey,
		Stolen: j.owner.stolen(), Submitted: time.Unix(0, j.submitted), job: j, checkpoint: j.checkpoint,
	}
	if q.cfg.Mode == Durable {
		t.Claim = lock.Token(j.claim)
	}
	return t
}

// giveUp ends the attempt of a handler that is not back a Lease after its time: its node renews
// the claim for as long as it lives, so nobody else would ever get the task. The handler keeps
// its worker, and what it reports later changes nothing. back is called when it returns.
func (x *executor) giveUp(ctx context.Context, j *job, timeout time.Duration) (back func()) {
	if !x.cfg.durable {
		return func() {}
	}
	returned := make(chan bool) // true: it was given up
	late := time.AfterFunc(timeout, func() {
		// The Lease begins when the handler can know that its time is over. Where the process stood
		// still, one timer for both would accuse every handler before it has run again.
		<-ctx.Done()
		select {
		case returned <- false:
			return
		case <-time.After(x.cfg.Lease):
		}
		x.env.log.Warn("a handler ignores the end of its ctx: its task is given up, its worker is not free", "queue", x.queue, "task", j.id, "attempt", j.attempt)
		x.stuck.Add(1)
		v := judge(ctx, x.cfg, j, ErrTimeout)
		if v.end == dead {
			x.dead.tell(x.env, x.queue, j, "a task is dead", v.err)
		}
		x.keeper.end(j, v)
		returned <- true
	})
	return func() {
		if !late.Stop() && <-returned {
			x.stuck.Add(-1)
			x.keeper.hungry()
		}
	}
}

// judge says what follows from an error of a handler.
func judge(ctx context.Context, cfg options, j *job, err error) verdict {
	text, told := read(err)
	v := verdict{end: retry, err: clip(text, maxText)}
	switch {
	// The task does not pay for an interruption, unless doing half of its work twice is worse. This
	// includes Dead and Discard, which may only describe a call that the interruption has cut short.
	case context.Cause(ctx) == ErrDraining && !cfg.AtMostOnce:
		v.end = snooze
		return v
	case told != nil && told.end != retry:
		v.end, v.delay = told.end, max(told.delay, 0)
		return v
	case int(j.failed)+1 >= j.allowed(&cfg).attempts:
		v.end = dead
	case told != nil:
		v.delay = max(told.delay, 0)
	default:
		v.delay = max(backoff(cfg, int(j.failed)+1, err), 0)
	}
	return v
}

// read returns what an error says, and what it wants of the queue. Its methods are the user's, and
// panic where a handler returns a nil pointer as its error.
func read(err error) (text string, told *outcome) {
	defer func() {
		if p := recover(); p != nil {
			text = fmt.Sprintf("the handler's error, a %T, panicked: %v", err, p)
		}
	}()
	told, _ = errors.AsType[*outcome](err)
	return err.Error(), told
}

// backoff asks the user's function. That decides only about a pause, and must not cost the attempt's
// end.
func backoff(cfg options, attempt int, err error) (d time.Duration) {
	if apart(func() { d = cfg.Backoff(attempt, err) }) != nil {
		return fullJitter(attempt, err)
	}
	return d
}

// apart calls a user's function on a goroutine of its own, and waits for it: the function may panic,
// or end its goroutine, and the caller's has more to do.
func apart(fn func()) error {
	failed := errors.New("ended its goroutine")
	over := make(chan struct{})
	go func() {
		defer close(over)
		defer func() {
			if p := recover(); p != nil {
				failed = fmt.Errorf("panicked: %v", p)
			}
		}()
		fn()
		failed = nil
	}()
	<-over
	return failed
}

// clip cuts s to n bytes of valid UTF-8.
func clip(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return strings.ToValidUTF8(s[:n], "")
}

// call turns a panic into an error: it must not harm the host.
func (q *Queue[T]) call(ctx context.Context, h Handler[T], t *Task[T]) (err error) {
	defer func() {
		// The stack goes to the log here, where it is still known, and only the value to the task:
		// results are stored, and stacks are long.
		if p := recover(); p != nil {
			q.engine.env.log.Warn("a handler panicked", "queue", q.name, "task", t.ID, "attempt", t.Attempt, "panic", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("handler panicked: %v", p)
		}
	}()
	return h(ctx, t)
}
