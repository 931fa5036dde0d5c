package executor

import (
	"testing"
	"time"

	"github.com/clatter-go/clatter/workqueue/internal/locktest"
)

// Who finds nobody to wake counts as searching for a moment, in which nobody else is woken.
func TestAJobThatMeetsAVainWakeUpIsStarted(t *testing.T) {
	x := New(testEnv(t), "jobs", Options{})
	x.Source = noKeeper{}
	w := &worker{executor: x, pool: &pool{stopping: make(chan struct{})}, wakeup: make(chan struct{}, 1)}
	woken := make(chan bool, 1)
	x.Parked.Store(1) // somebody who takes itself off the list before wake has the lock
	locktest.Relay(&x.mu, func() { x.Parked.Store(1); x.wake() }, func() {
		x.Parked.Store(0)
		w.park(x.searching.Enter())
		woken <- true
	}, func() {
		x.Add(&Job{})
		select {
		case <-woken:
			woken <- true
		case <-time.After(30 * time.Second):
			t.Error("a worker sleeps beside a job")
			close(w.pool.stopping)
		}
	})
}
