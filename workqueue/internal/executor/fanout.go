package executor

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/seam/callctx"
)

// maxTargets limits the queues that are remembered for one attempt, and for one [backpressure]. A loop rarely has
// more than a few, but a program may have a queue for each tenant.
const maxTargets = 256

// AttemptContext is the context of a durable attempt, through which a submit finds its parent. It is part
// of the attempt's claim, so that a handler that submits nothing allocates nothing for it.
type AttemptContext struct {
	context.Context
	Job *Job

	fanOut atomic.Pointer[fanOut] // nil until the first submit
}

// Value returns a for [callctx.AttemptKey].
func (a *AttemptContext) Value(key any) any {
	if key == (callctx.AttemptKey{}) {
		return a
	}
	return a.Context.Value(key)
}

// String keeps package fmt from reading fields that other goroutines write.
func (a *AttemptContext) String() string { return "workqueue.attempt" }

// withPool returns the parent of the contexts of p's attempts. It has p under their key, which also hides
// the attempt of a handler that has itself called Handle.
func withPool(ctx context.Context, p *pool) context.Context {
	return context.WithValue(ctx, callctx.AttemptKey{}, p)
}

// fanOut is what one attempt has submitted. Several goroutines of its handler may use it.
type fanOut struct {
	attempt *AttemptContext
	pool    *pool
	began   time.Time

	mu      sync.Mutex // guards what follows
	targets []target
	first   [1]target // backs targets, because most attempts have one
	opened  bool      // it has opened a group, which a restart would abandon
	refused bool      // by any target
	waits   int       // of its submits for room, at present
	waited  bool

	keyless  int    // accepted children that nothing keeps from being submitted again
	unique   int    // accepted children that have only a unique key, which may be free again by then
	firstKey string // of the first of those
}

// target is a queue to which an attempt has tried to submit.
type target struct {
	queue              string
	submitted, refused bool
}

// beginFanOut returns the fan-out of the running attempt that ctx belongs to, or nil if there is no such attempt.
func beginFanOut(ctx context.Context) *fanOut {
	a, ok := ctx.Value(callctx.AttemptKey{}).(*AttemptContext)
	if !ok || a.Err() != nil {
		return nil
	}
	if f := a.fanOut.Load(); f != nil {
		return f
	}

	p, ok := a.Context.Value(callctx.AttemptKey{}).(*pool)
	if !ok {
		return nil
	}
	f := &fanOut{attempt: a, pool: p, began: time.Now()}
	f.targets = f.first[:0]
	a.fanOut.CompareAndSwap(nil, f)
	return a.fanOut.Load()
}

// fanOutOf returns the fan-out of the attempt that ctx belongs to, or nil if it has submitted nothing.
func fanOutOf(ctx context.Context) *fanOut {
	if a, ok := ctx.Value(callctx.AttemptKey{}).(*AttemptContext); ok {
		return a.fanOut.Load()
	}
	return nil
}

// ForgetSubmits tells the attempt of ctx that a restart would not repeat what it has submitted so far. It
// is for handlers that store their progress without a checkpoint, as sagas do.
func ForgetSubmits(ctx context.Context) {
	f := fanOutOf(ctx)
	if f == nil {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.targets, f.opened, f.keyless, f.unique, f.firstKey = f.targets[:0], false, 0, 0, ""
	f.refused = false
}

// find returns the entry of a queue, or nil. f.mu is held.
func (f *fanOut) find(queue string) *target {
	for i := range f.targets {
		if f.targets[i].queue == queue {
			return &f.targets[i]
		}
	}
	return nil
}

// hasBegun reports whether the attempt is in the middle of a loop that submits to queue.
func (f *fanOut) hasBegun(queue string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.find(queue)
	return f.opened || (t != nil && t.submitted)
}

// refusedHalfway returns the queues that have refused a loop which had begun.
func (f *fanOut) refusedHalfway() (queues []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, t := range f.targets {
		if t.refused && (t.submitted || f.opened) {
			queues = append(queues, t.queue)
		}
	}
	return queues
}

// note records the result of a submit. One whose outcome is unknown may have begun a loop. named says
// that the submit has a once key which the next attempt would use too.
func (f *fanOut) note(queue string, named bool, specs []Spec, err error) {
	refused, submitted := isRefusal(err), err == nil || isUnknown(err)

	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.find(queue)
	if t == nil && len(f.targets) < maxTargets {
		f.targets = append(f.targets, target{queue: queue})
		t = &f.targets[len(f.targets)-1]
	}
	if t != nil {
		t.submitted, t.refused = t.submitted || submitted, t.refused || refused
	}
	f.opened = f.opened || (submitted && opensGroup(specs))
	f.refused = f.refused || refused

	// A batch submits with the context of its first task. After a refusal, it may go on with the other tasks.
	forOthers := f.refused && f.pool.batch != nil
	if err == nil && !named && !forOthers {
		f.countChildren(specs)
	}
}

// countChildren counts accepted tasks that have no once key. f.mu is held.
func (f *fanOut) countChildren(specs []Spec) {
	for i := range specs {
		switch s := &specs[i]; {
		case s.Constraints != nil && s.Constraints.Debounce: // it is meant to be submitted again
		case s.Unique == "":
			f.keyless++
		case f.unique == 0:
			f.unique, f.firstKey = 1, s.Unique
		default:
			f.unique++
		}
	}
}

func opensGroup(specs []Spec) bool {
	return specs[0].Constraints != nil && specs[0].Constraints.OpensGroup
}
