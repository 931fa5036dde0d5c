package forkjoin

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// starve lets others run for longer than 1 ms, after which a mutex is handed to who waits for it.
func starve() {
	for began := time.Now(); time.Since(began) < 5*time.Millisecond; {
		runtime.Gosched()
	}
}

type endless struct{}

func (endless) over() bool            { return false }
func (endless) announce(*Worker) bool { return true }

// A worker that waits in a run is woken to steal. Until it has looked nobody else is woken, and it
// cannot begin the run that comes meanwhile.
func TestABeginningWakesWhoIsIdleAlsoWhileSomebodySteals(t *testing.T) {
	p := &Pool{}
	waits, idle := newWorker(p, 0), newWorker(p, 1)
	p.workers = []*Worker{waits, idle}
	waits.run = &run{}
	go waits.rest(endless{})
	parked := func(n int32) {
		require.Eventually(t, func() bool { return p.parked.Load() == n }, time.Minute, time.Millisecond)
	}
	parked(1)
	require.True(t, p.searching.First()) // as wake does it, up to where it sends the token
	require.True(t, p.lift(waits))
	woken := make(chan bool)
	go func() { idle.park(false); close(woken) }()
	parked(1)
	require.True(t, p.begin(task{run: &run{}}))
	waits.wakeup <- true
	select {
	case <-woken:
	case <-time.After(30 * time.Second):
		idle.wakeup <- true
		t.Error("the run waits beside an idle worker")
	}
}

// Who finds nobody to wake counts as searching for a moment, in which nobody else is woken. A mutex
// that was waited for for long is handed over, and one processor goes with it: so idle parks and the
// run begins before wake goes on.
func TestABeginningThatMeetsAVainWakeUpIsRun(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	p := &Pool{}
	idle := newWorker(p, 0)
	p.workers = []*Worker{idle}
	woken := make(chan bool, 1)
	p.mu.Lock()
	p.parked.Store(1) // somebody who takes itself off the list before wake has the lock
	go p.wake()
	starve()
	p.parked.Store(0)
	go func() { idle.park(false); woken <- true }()
	starve()
	p.mu.Unlock()
	p.mu.Lock() // before wake, which finds that it has waited too long
	starve()
	p.mu.Unlock()
	p.begin(task{run: &run{}})
	select {
	case <-woken:
	case <-time.After(30 * time.Second):
		idle.wakeup <- true
		t.Error("the run waits beside an idle worker")
	}
}
