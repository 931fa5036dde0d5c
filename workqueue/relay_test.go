package workqueue

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/machine"
)

// starve lets others run for longer than 1 ms, after which a mutex is handed to who waits for it.
func starve() {
	for began := time.Now(); time.Since(began) < 5*time.Millisecond; {
		runtime.Gosched()
	}
}

// relay lets first take the lock, and second run from its Unlock on, before first goes on: a mutex
// that was waited for for long is handed over, and one processor goes with it.
func relay(mu *sync.Mutex, first, second, then func()) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var both sync.WaitGroup
	mu.Lock()
	both.Go(first)
	starve()
	both.Go(second)
	starve()
	mu.Unlock()
	mu.Lock() // before first, which finds that it has waited too long
	starve()
	mu.Unlock()
	then()
	both.Wait()
}

// One look is all that a queue has: workers that sleep ask no more.
func TestAQueueThatIsOpenedWithTheSessionGetsItsHand(t *testing.T) {
	e := &Engine{draining: make(chan struct{})}
	e.ctx, e.stop = context.WithCancelCause(t.Context())
	l := &lease{engine: e, running: true}
	d := &durable{executor: newExecutor("late", Config{}), engine: e, lease: l}
	relay(&e.mu, func() { l.bind(&fakeSession{id: 1, world: &world{}, ctx: t.Context()}) }, func() {
		e.mu.Lock()
		l.queues = append(l.queues, d)
		e.mu.Unlock()
		l.join(d)
	}, func() {})
	require.NotNil(t, d.holding())
}

type noKeeper struct{ keeper }

func (noKeeper) hungry() {}

// Who finds nobody to wake counts as searching for a moment, in which nobody else is woken.
func TestAJobThatMeetsAVainWakeUpIsStarted(t *testing.T) {
	x := newExecutor("jobs", Config{})
	x.keeper = noKeeper{}
	w := &worker{executor: x, pool: &pool{stopping: make(chan struct{})}, wakeup: make(chan struct{}, 1)}
	woken := make(chan bool, 1)
	x.parked.Store(1) // somebody who takes itself off the list before wake has the lock
	relay(&x.mu, func() { x.parked.Store(1); x.wake() }, func() {
		x.parked.Store(0)
		w.park(x.searching.Enter())
		woken <- true
	}, func() {
		x.add(&job{})
		select {
		case <-woken:
			woken <- true
		case <-time.After(30 * time.Second):
			t.Error("a worker sleeps beside a job")
			close(w.pool.stopping)
		}
	})
}

// The session ends while its hand is still on the way to the queue, and the next one may be there.
func TestAQueueTakesNoHandOfASessionThatHasEnded(t *testing.T) {
	e := &Engine{draining: make(chan struct{})}
	e.ctx, e.stop = context.WithCancelCause(t.Context())
	d := &durable{executor: newExecutor("jobs", Config{}), engine: e}
	late, next := newHand(d, &fakeSession{ctx: t.Context()}, 1), newHand(d, &fakeSession{ctx: t.Context()}, 1)
	late.drop()
	d.take(next)
	d.take(late)
	require.Same(t, next, d.holding())
}

// Earlier ends are on their way, and what comes now would go with the next ones.
func TestWhatCloseInterruptsIsNoFailedAttempt(t *testing.T) {
	e := &Engine{draining: make(chan struct{})}
	e.ctx, e.stop = context.WithCancelCause(t.Context())
	d := &durable{executor: newExecutor("jobs", Config{MaxAttempts: 1}), engine: e}
	h := newHand(d, &fakeSession{ctx: t.Context()}, 1)
	h.sending = true
	j := h.job(&machine.Assigned{ID: 1, Claim: 1, Attempt: 1})
	h.claims[1], h.open = &claim{job: j, stage: started}, 1
	e.stop(consensus.ErrClosed)
	d.end(j, judge(e.ctx, d.cfg, j, consensus.ErrClosed))
	require.Empty(t, h.ends, "its last attempt would have failed, and the task be dead")
}

// A node that thinks the ledger has a wish of it does not repeat it, and gets nothing.
func TestOldNewsOfAWishDoNotHideALaterOne(t *testing.T) {
	e := &Engine{draining: make(chan struct{}), closed: true}
	e.ctx, e.stop = context.WithCancelCause(t.Context())
	d := &durable{executor: newExecutor("jobs", Config{}), engine: e}
	h := newHand(d, &fakeSession{ctx: t.Context()}, 1)
	crew := make([]*worker, 8)
	d.workers.Store(&crew)
	h.hunger, h.wish = 0, 0 // all were busy, and it has told the ledger so
	h.assigned(machine.Assignment{Want: 8, Total: 3})
	require.True(t, h.asking, "all are free now")

	h = newHand(d, &fakeSession{ctx: t.Context()}, 1)
	h.compare(machine.Assignment{Want: 8, Total: 3}, nil)
	require.Zero(t, h.hunger)
}
