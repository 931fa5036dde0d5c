package deque

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/clatter-go/clatter/internal/test/kit/turns"
)

// BenchmarkAlone is a push and a pop without thieves: at most 12 ns, and half of what a channel takes,
// or 1/3.5 with a private part. atomics is what nobody can do without who shares each element: an
// addition and a swap that thieves see.
func BenchmarkAlone(b *testing.B) {
	const pairs = 10_000
	x, c := new(int), make(chan *int, 256)
	ring := func(grain int) func() {
		r := New[*int](256, grain)
		return func() {
			for range pairs {
				r.Push(x)
				r.Pop()
			}
		}
	}
	var word atomic.Uint64
	took := turns.Take(b, pairs,
		turns.Way{Name: "grain0", Turn: ring(0)},
		turns.Way{Name: "grain16", Turn: ring(16)},
		turns.Way{Name: "chan", Turn: func() {
			for range pairs {
				c <- x
				<-c
			}
		}},
		turns.Way{Name: "atomics", Turn: func() {
			for range pairs {
				word.Add(1)
				word.CompareAndSwap(word.Load(), 0)
			}
		}})
	b.ReportMetric(took[2].P10()/took[0].P10(), "x-chan-grain0")
	b.ReportMetric(took[2].P10()/took[1].P10(), "x-chan-grain16")
}

// ends are those of a ring, or of a channel that stands in for one.
type ends struct {
	push   func(*int) bool
	pop    func() (*int, bool)
	steal  func(buf []*int) int
	expose func()
}

func ringEnds(grain int) ends {
	r := New[*int](4096, grain)
	return ends{r.Push, r.Pop, func(buf []*int) int { n, _ := r.Steal(buf); return n }, r.Expose}
}

func chanEnds() ends {
	c := make(chan *int, 4096)
	return ends{
		expose: func() {},
		push: func(x *int) bool {
			select {
			case c <- x:
				return true
			default:
				return false
			}
		},
		pop: func() (*int, bool) {
			select {
			case x := <-c:
				return x, true
			default:
				return nil, false
			}
		},
		steal: func(buf []*int) int {
			select {
			case buf[0] = <-c:
				return 1
			default:
				return 0
			}
		},
	}
}

// work is what a thief does with a task: about 0.3 us.
func work(x *int) int {
	n := *x
	for i := range 600 {
		n ^= n<<1 + i
	}
	return n
}

var sink atomic.Int64

// BenchmarkWithWorkingThief is the owner's cost of a push and a pop, in bursts of 32, while a thief
// steals and works: a channel's has to be four times as much. The medians count here, because the
// shortest turns are those in which the thief had no processor.
func BenchmarkWithWorkingThief(b *testing.B) {
	const bursts = 4000
	var stolen [3]int
	way := func(i int, name string, e ends) turns.Way {
		return turns.Way{Name: name, Turn: func() { stolen[i] += robbed(e, bursts) }}
	}
	ways := []turns.Way{way(0, "grain0", ringEnds(0)), way(1, "grain16", ringEnds(16)), way(2, "chan", chanEnds())}
	took := turns.Take(b, 32*bursts, ways...)
	for i, w := range ways {
		b.ReportMetric(100*float64(stolen[i])/float64(32*bursts*b.N), "%-stolen-"+w.Name)
	}
	b.ReportMetric(took[2].Median()/took[0].Median(), "x-p50-chan-grain0")
	b.ReportMetric(took[2].Median()/took[1].Median(), "x-p50-chan-grain16")
}

// robbed pushes and pops beside a thief, and returns how many that has got.
func robbed(e ends, bursts int) (stolen int) {
	var there, over atomic.Bool
	var thief sync.WaitGroup
	thief.Go(func() {
		buf, sum, got := make([]*int, 64), 0, 0
		for there.Store(true); !over.Load(); {
			for _, x := range buf[:e.steal(buf)] {
				sum += work(x)
				got++
			}
		}
		stolen = got
		sink.Store(int64(sum))
	})
	for !there.Load() { // without yielding, so that it is on another processor
	}
	x := new(int)
	for range bursts {
		for range 32 {
			e.push(x)
		}
		for range 32 {
			e.pop()
		}
	}
	over.Store(true)
	thief.Wait()
	return stolen
}

// BenchmarkDrain is an owner that only pushes and two thieves that take all of it. A ring from which
// thieves take half has to move three times as many as a channel, and ten million a second. Without a
// private part each push needs the line of memory that the thieves keep looking at, and the time that
// it takes from one processor to the other decides.
func BenchmarkDrain(b *testing.B) {
	const elements = 100_000
	way := func(name string, e ends) turns.Way { return turns.Way{Name: name, Turn: func() { drain(e, elements) }} }
	took := turns.Take(b, elements, way("grain0", ringEnds(0)), way("grain16", ringEnds(16)), way("chan", chanEnds()))
	b.ReportMetric(took[2].P10()/took[0].P10(), "x-chan-grain0")
	b.ReportMetric(took[2].P10()/took[1].P10(), "x-chan-grain16")
}

func drain(e ends, elements int) {
	var over atomic.Bool
	var thieves sync.WaitGroup
	for range 2 {
		thieves.Go(func() {
			var buf [2048]*int
			for {
				last := over.Load()
				switch n := e.steal(buf[:]); {
				case n == 0 && last:
					return
				case n == 0:
					runtime.Gosched()
				}
			}
		})
	}
	x := new(int)
	for i := 0; i < elements; {
		if e.push(x) {
			i++
		} else {
			runtime.Gosched()
		}
	}
	e.expose()
	over.Store(true)
	thieves.Wait()
}
