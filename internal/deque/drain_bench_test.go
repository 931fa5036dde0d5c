package deque

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

// BenchmarkDrain is an owner that only pushes and two thieves that take all of it; one op is one
// element. A ring from which thieves take half has to move three times as many as a channel, and
// ten million a second.
func BenchmarkDrain(b *testing.B) {
	b.Run("ring", func(b *testing.B) {
		r := New[*int](4096, 0)
		drain(b, r.Push, func(buf []*int) int { n, _ := r.Steal(buf); return n })
	})
	b.Run("channel", func(b *testing.B) {
		c := make(chan *int, 4096)
		push := func(x *int) bool {
			select {
			case c <- x:
				return true
			default:
				return false
			}
		}
		drain(b, push, func(buf []*int) int {
			select {
			case buf[0] = <-c:
				return 1
			default:
				return 0
			}
		})
	})
}

func drain(b *testing.B, push func(*int) bool, steal func(buf []*int) int) {
	var taken atomic.Int64
	var thieves sync.WaitGroup
	for range 2 {
		thieves.Go(func() {
			buf := make([]*int, 2048)
			for taken.Load() < int64(b.N) {
				if n := steal(buf); n > 0 {
					taken.Add(int64(n))
				} else {
					runtime.Gosched()
				}
			}
		})
	}
	x := new(int)
	for i := 0; i < b.N; {
		if push(x) {
			i++
		} else {
			runtime.Gosched()
		}
	}
	thieves.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "op/s")
}
