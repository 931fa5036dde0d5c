package forkjoin_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/clatter-go/clatter/internal/test/kit/turns"
	"github.com/clatter-go/clatter/workqueue/forkjoin"
)

// forks is how often fib(n) forks.
func forks(n int) int {
	if n < 2 {
		return 0
	}
	return 1 + forks(n-1) + forks(n-2)
}

// BenchmarkFork is fib(21) with a fork for each call, beside a goroutine and a channel for each, which
// have to cost ten times as much.
func BenchmarkFork(b *testing.B) {
	var apart func(n int) int
	apart = func(n int) int {
		if n < 2 {
			return n
		}
		left := make(chan int, 1)
		go func() { left <- apart(n - 1) }()
		right := apart(n - 2)
		return <-left + right
	}
	forked := func(p *forkjoin.Pool) func() {
		return func() {
			if err := p.Run(b.Context(), func(w *forkjoin.Worker) { fib(w, 21) }); err != nil {
				b.Fatal(err)
			}
		}
	}
	turns.Compare(b, forks(21),
		turns.Way{Name: "two-workers", Turn: forked(pool(b, 2))},
		turns.Way{Name: "one-worker", Turn: forked(pool(b, 1))},
		turns.Way{Name: "go", Turn: func() { apart(21) }})
}

const crowd = 10_000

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

// channel runs f crowd times on two workers at a channel.
func channel(f func()) {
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
		c <- f
	}
	close(c)
	crew.Wait()
}

// BenchmarkSpawn runs functions that do nothing, beside a goroutine for each and a WaitGroup,
// which has to cost five times as much, and workers at a channel, 1.2 times.
func BenchmarkSpawn(b *testing.B) {
	p := pool(b, 2)
	turns.Compare(b, crowd,
		turns.Way{Name: "spawn", Turn: func() { spawn(b, p, func(*forkjoin.Worker) {}) }},
		turns.Way{Name: "chan", Turn: func() { channel(func() {}) }},
		turns.Way{Name: "go", Turn: func() {
			var all sync.WaitGroup
			for range crowd {
				all.Go(func() {})
			}
			all.Wait()
		}})
}

// BenchmarkShort runs functions that compute for 1 µs: split in halves beforehand, which is the
// least that two processors need, in a pool, and by two workers at a channel. Of the time of the
// pool 88 % has to be left for the functions, and no less than with the channel.
func BenchmarkShort(b *testing.B) {
	const rounds = 1600 // about that: twice ns-halves
	p := pool(b, 2)
	took := turns.Take(b, crowd,
		turns.Way{Name: "halves", Turn: func() {
			var crew sync.WaitGroup
			for range 2 {
				crew.Go(func() {
					for range crowd / 2 {
						spin(rounds)
					}
				})
			}
			crew.Wait()
		}},
		turns.Way{Name: "pool", Turn: func() { spawn(b, p, func(*forkjoin.Worker) { spin(rounds) }) }},
		turns.Way{Name: "chan", Turn: func() { channel(func() { spin(rounds) }) }})
	b.ReportMetric(100*took[0].P10()/took[1].P10(), "%-left-pool")
	b.ReportMetric(100*took[0].P10()/took[2].P10(), "%-left-chan")
}

var spun atomic.Int64

// spin is one piece of code for all ways: copies of a loop differ in speed by where they lie.
//
//go:noinline
func spin(rounds int) {
	n := 1
	for i := range rounds {
		n ^= n<<1 + i
	}
	if n == 0 { // never, but the compiler does not know
		spun.Add(1)
	}
}
