package workqueue

import (
	"testing"
	"time"

	"github.com/clatter-go/clatter/workqueue/internal/locktest"
)

// Who finds nobody to wake counts as searching for a moment, in which nobody else is woken.
func TestAJobThatMeetsAVainWakeUpIsStarted(t *testing.T) {
	x := newExecutor(testEnv(t), "jobs", options{})
	x.keeper = noKeeper{}
	w := &worker{executor: x, pool: &pool{stopping: make(chan struct{})}, wakeup: make(chan struct{}, 1)}
	woken := make(chan bool, 1)
	x.parked.Store(1) // somebody who takes itself off the list before wake has the lock
	locktest.Relay(&x.mu, func() { x.parked.Store(1); x.wake() }, func() {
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
