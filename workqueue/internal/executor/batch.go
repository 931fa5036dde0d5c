package executor

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/recorder"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// A worker of a batch pool runs one batch at a time. Its tasks begin together, and the rules for hung
// handlers apply to the worker as a whole. While it is free it has room for a full batch, and while it
// runs one it has none, so the node asks only for tasks that it can start.

// BatchOptions are those of one HandleBatch call.
type BatchOptions struct {
	Size int
	Wait time.Duration
	// Run calls [Batch.Start], and returns when all attempts have ended and the handler has returned.
	Run func(b *Batch)
}

// Batch is the attempts that a worker makes together.
type Batch struct {
	worker   *worker
	attempts []batchAttempt

	mu        sync.Mutex // guards what follows, and the worker's weight after Start
	open      int        // attempts that have not ended
	hung      bool
	succeeded func(j *Job) (result []byte, ok bool)
}

type batchAttempt struct {
	job     *Job
	ctx     context.Context
	cancel  context.CancelCauseFunc
	release context.CancelFunc // of Source.Begin
	running atomic.Bool
}

// batchLoop is loop for a batch pool. The user's code runs on other goroutines.
func (w *worker) batchLoop() {
	x := w.executor
	for jobs := w.gather(); jobs != nil; jobs = w.gather() {
		if b := w.begin(jobs); b.open > 0 {
			w.clockIn()
			w.stint.made = b.open
			w.weigh(b.open, b.open-1)
			x.Source.Refill()
			w.pool.batch.Run(b)
			w.clockOut()
		}
		w.batch.Store(nil)
		if w.retired() {
			break
		}
		w.weigh(w.freeRoom(), 0)
		x.Source.Refill()
	}
	w.weigh(1, 0)
	w.finished = true
	w.ended()
	x.Source.Refill()
}

// freeRoom is how many jobs the worker asks for between batches. Jobs that run alone come in series, as
// after a failed batch. Asking for a full batch each time would fetch and hand back all the others.
func (w *worker) freeRoom() int {
	if w.alone {
		return 1
	}
	return w.pool.batch.Size
}

// weigh records how many jobs the worker has room for, and how many it has that Running does not count.
func (w *worker) weigh(room, held int) {
	x := w.executor
	x.batchRoom.Add(int64(room - 1 - w.extraRoom))
	x.batchHeld.Add(int64(held - w.held))
	w.extraRoom, w.held = room-1, held
}

// Occupied is how many jobs run here or have a place in the next batch.
func (x *Executor) Occupied() int { return int(x.Running.Load()) + int(x.batchHeld.Load()) }

// BatchRoom is how many jobs the batch workers have room for, beyond one each.
func (x *Executor) BatchRoom() int { return int(x.batchRoom.Load()) }

// Batching reports whether a HandleBatch call works at the queue.
func (x *Executor) Batching() bool { return x.batchPools.Load() > 0 }

// begin returns the batch of those jobs that may still start.
func (w *worker) begin(jobs []*Job) *Batch {
	b := &Batch{worker: w, attempts: make([]batchAttempt, len(jobs))}
	for i, j := range jobs {
		a := &b.attempts[i]
		a.job = j
		a.ctx, a.cancel = context.WithCancelCause(w.pool.ctx)
	}
	w.batch.Store(b) // before Begin, so that CancelRunning finds every attempt that has begun
	for i := range b.attempts {
		a := &b.attempts[i]
		ctx, release, ok := w.executor.begin(a.ctx, a.job)
		if !ok {
			a.cancel(nil)
			continue
		}
		a.ctx, a.release = ctx, release
		a.running.Store(true)
		b.open++
	}
	return b
}

// Jobs returns the jobs whose attempts have not ended.
func (b *Batch) Jobs() (jobs []*Job) {
	for i := range b.attempts {
		if a := &b.attempts[i]; a.running.Load() {
			jobs = append(jobs, a.job)
		}
	}
	return jobs
}

// Start runs each attempt on a goroutine of its own, because middleware wraps single attempts, and
// calls ended after each. succeeded tells whether the handler has declared a task done so far.
func (b *Batch) Start(ended func(), succeeded func(j *Job) (result []byte, ok bool)) {
	b.mu.Lock()
	b.succeeded = succeeded
	b.mu.Unlock()
	for i := range b.attempts {
		if a := &b.attempts[i]; a.running.Load() {
			b.worker.pool.work.Go(func() {
				defer ended()
				b.run(a)
			})
		}
	}
}

func (b *Batch) run(a *batchAttempt) {
	x := b.worker.executor
	defer a.cancel(nil)
	defer a.release()
	var v *Outcome
	defer func() {
		b.leave(a)
		if v == nil { // after runtime.Goexit, the attempt has reported its own end
			return
		}
		if v.End == Done {
			x.Metrics.Ended(recorder.Done, 1)
		}
		x.Source.End(a.job, *v)
	}()
	v = b.worker.pool.run(a.ctx, a.job)
}

// leave takes an attempt out of the batch. Its place is not offered again until the last one has left.
func (b *Batch) leave(a *batchAttempt) {
	b.mu.Lock()
	defer b.mu.Unlock()
	a.running.Store(false)
	b.open--
	switch {
	case b.open > 0:
		b.worker.weigh(b.open, b.open-1)
	case !b.hung:
		b.worker.weigh(b.worker.freeRoom(), 0)
	}
}

// Hung treats the worker as one whose handler hangs with these jobs, and reports whether their attempts
// are given up. The caller then ends them. Unless claims are lost, it waits where a single
// task would keep its claim. running ends when the handler has returned.
func (b *Batch) Hung(running context.Context, jobs []*Job, lost bool) (givenUp bool) {
	w, x := b.worker, b.worker.executor
	b.mu.Lock()
	b.hung = true
	b.mu.Unlock()
	x.mu.Lock()
	w.hungWith = jobs
	x.mu.Unlock()
	w.current.Store(jobs[0])
	chosen := func(other *worker, _ *Job) bool { return other == w }
	x.markHung(false, chosen)
	switch {
	case !x.Options.Durable:
		return false
	case lost:
	case !x.holdOnlySlot(running, jobs...):
		return false
	}
	x.markHung(true, chosen)
	return true
}

// cancelAttempts ends the contexts of the attempts whose tasks were cancelled. b may be nil.
func (b *Batch) cancelAttempts(cancelled func(*Job) bool) {
	if b == nil {
		return
	}
	for i := range b.attempts {
		if a := &b.attempts[i]; cancelled(a.job) {
			a.cancel(queuetype.ErrCancelled)
		}
	}
}

// abandon is for a node that leaves while the handler still runs. It reports the tasks that the handler
// has declared done, and returns the others.
func (b *Batch) abandon() (rest []*Job) {
	b.mu.Lock()
	succeeded := b.succeeded
	b.mu.Unlock()
	for _, j := range b.Jobs() {
		if succeeded != nil {
			if result, ok := succeeded(j); ok {
				b.worker.executor.Source.End(j, Outcome{End: Done, Result: result})
				continue
			}
		}
		rest = append(rest, j)
	}
	return rest
}
