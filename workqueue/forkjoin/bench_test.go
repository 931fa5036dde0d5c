package forkjoin_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clatter-go/clatter/workqueue/forkjoin"
)

// forks is how often fib(n) forks.
func forks(n int) int {
	if n < 2 {
		return 0
	}
	return 1 + forks(n-1) + forks(n-2)
}

func BenchmarkFork(b *testing.B) {
	for _, workers := range []int{1, 2} {
		b.Run(fmt.Sprintf("workers=%d", workers), func(b *testing.B) {
			p := pool(b, workers)
			n := forks(21)
			b.ReportAllocs()
			rounds := 0
			for b.Loop() {
				if err := p.Run(b.Context(), func(w *forkjoin.Worker) { fib(w, 21) }); err != nil {
					b.Fatal(err)
				}
				rounds++
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(rounds*n), "ns/fork")
		})
	}
}

// BenchmarkForkGoroutine is the same with a goroutine and a channel for each fork.
func BenchmarkForkGoroutine(b *testing.B) {
	var fib func(n int) int
	fib = func(n int) int {
		if n < 2 {
			return n
		}
		left := make(chan int, 1)
		go func() { left <- fib(n - 1) }()
		right := fib(n - 2)
		return <-left + right
	}
	n := forks(21)
	b.ReportAllocs()
	rounds := 0
	for b.Loop() {
		fib(21)
		rounds++
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(rounds*n), "ns/fork")
}

const crowd = 10_000

// least returns the shortest time that each way took. They are gone in turn, and only the
// fastest rounds count, since others use the machine too. One op is a round.
func least(b *testing.B, ways ...func()) []time.Duration {
	best := slices.Repeat([]time.Duration{time.Hour}, len(ways))
	for b.Loop() {
		for i, way := range ways {
			began := time.Now()
			way()
			best[i] = min(best[i], time.Since(began))
		}
	}
	return best
}

// spawn runs f crowd times in the pool.
func spawn(b *testing.B, p *forkjoin.Pool, f func(*forkjoin.Worker)) {
	err := p.Run(b.Context(), func(w *forkjoin.Worker) {
		for range crowd {
			w.Spawn(f)
		}
	})
	if err != nil {
		b.Fatal(err)
	}
}

// BenchmarkSpawn runs functions that do nothing, beside a goroutine for each and a WaitGroup,
// which has to cost five times as much.
func BenchmarkSpawn(b *testing.B) {
	p := pool(b, 2)
	took := least(b,
		func() { spawn(b, p, func(*forkjoin.Worker) {}) },
		func() {
			var all sync.WaitGroup
			for range crowd {
				all.Go(func() {})
			}
			all.Wait()
		})
	b.ReportMetric(float64(took[0].Nanoseconds())/crowd, "ns-spawn")
	b.ReportMetric(float64(took[1].Nanoseconds())/crowd, "ns-goroutine")
	b.ReportMetric(took[1].Seconds()/took[0].Seconds(), "x")
}

// BenchmarkShort runs functions that compute for 1 µs: split in halves beforehand, which is the
// least that two processors need, in a pool, and by two workers at a channel. Of the time of the
// pool 88 % has to be left for the functions, and no less than with the channel.
func BenchmarkShort(b *testing.B) {
	const rounds = 1600 // about that
	p := pool(b, 2)
	took := least(b,
		func() {
			var crew sync.WaitGroup
			for range 2 {
				crew.Go(func() {
					for range crowd / 2 {
						spin(rounds)
					}
				})
			}
			crew.Wait()
		},
		func() { spawn(b, p, func(*forkjoin.Worker) { spin(rounds) }) },
		func() {
			c := make(chan func(), 1024)
			var crew sync.WaitGroup
			for range 2 {
				crew.Go(func() {
					for f := range c {
						f()
					}
				})
			}
			for range crowd {
				c <- func() { spin(rounds) }
			}
			close(c)
			crew.Wait()
		})
	b.ReportMetric(2*float64(took[0].Nanoseconds())/crowd, "ns-function")
	b.ReportMetric(100*took[0].Seconds()/took[1].Seconds(), "%-left-pool")
	b.ReportMetric(100*took[0].Seconds()/took[2].Seconds(), "%-left-channel")
}

var spun atomic.Int64

func spin(rounds int) {
	n := 1
	for i := range rounds {
		n ^= n<<1 + i
	}
	if n == 0 { // never, but the compiler does not know
		spun.Add(1)
	}
}
