package recorder

import (
	"testing"
	"time"
)

// BenchmarkLock is everything that is recorded for one Lock and Unlock, clock reads included.
func BenchmarkLock(b *testing.B) {
	r := New(nil)
	b.RunParallel(func(pb *testing.PB) {
		var h Hold
		for pb.Next() {
			l, began := r.Lock(Mutex, "orders/7"), time.Now()
			r.Call("acquire", time.Since(time.Now()))
			l.Granted(&h, time.Since(began))
			h.End(false)
			r.Call("release", time.Since(time.Now()))
		}
	})
}

// BenchmarkTask is everything that is recorded for one attempt.
func BenchmarkTask(b *testing.B) {
	q, submitted := New(nil).Queue("q"), time.Now()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			began := time.Now()
			q.Started(began.Sub(submitted), 1)
			q.Ran(time.Since(began), 1)
		}
	})
}
