// Package locktest lets a test decide in which order goroutines get a mutex.
package locktest

import (
	"runtime"
	"sync"
	"time"
)

// starve lets others run for longer than 1 ms, after which a mutex is handed to who waits for it.
func starve() {
	for began := time.Now(); time.Since(began) < 5*time.Millisecond; {
		runtime.Gosched()
	}
}

// Relay lets first take the lock, and second run from its Unlock on, before first goes on: a mutex
// that was waited for for long is handed over, and one processor goes with it.
func Relay(mu *sync.Mutex, first, second, then func()) {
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
