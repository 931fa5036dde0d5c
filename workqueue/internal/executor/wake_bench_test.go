package executor

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/turns"
)

// nobody keeps no records: what is left is the executor.
type nobody struct {
	Source
	parked atomic.Int64 // how often a worker ran out of work, among others
}

func (*nobody) Begin(ctx context.Context, _ *Job) (context.Context, context.CancelFunc, bool) {
	return ctx, func() {}, true
}
func (*nobody) End(*Job, Outcome) {}
func (*nobody) Release(*Job)      {}
func (k *nobody) Refill()         { k.parked.Add(1) }

// bare runs so many workers of an executor alone until the returned function is called.
func bare(t testing.TB, workers int, run func()) (x *Executor, stop func()) {
	x = New(testEnv(t), "bare", Options{})
	x.Source = &nobody{}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		_ = x.Serve(ctx, PoolOptions{N: workers, Drain: time.Minute}, func(context.Context, *Job) *Outcome { run(); return Succeeded })
	})
	return x, func() { cancel(); wg.Wait() }
}

func TestWorkersWithoutWorkDoNotWakeUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ran := make(chan struct{})
		x, stop := bare(t, 8, func() { ran <- struct{}{} })
		defer stop()
		parked := &x.Source.(*nobody).parked
		x.Add(&Job{Owner: theirs})
		<-ran
		time.Sleep(time.Second)
		before := parked.Load()
		require.Positive(t, before)
		time.Sleep(time.Hour)
		require.Equal(t, before, parked.Load(), "who wakes up without work parks again")
	})
}

// BenchmarkExecutor is the executor of a queue without its records: one goroutine hands out tasks
// that only tell a WaitGroup. WaitGroup.Go has to cost five times as much. Beside it are what cannot
// be cancelled either: goroutines that are not even told their job, and workers at a channel. The
// jobs are there beforehand, as they are in the records.
func BenchmarkExecutor(b *testing.B) {
	jobs := make([]Job, 10_000)
	for i := range jobs {
		jobs[i].Owner = theirs
	}
	var left, crew sync.WaitGroup
	task := left.Done
	x, stop := bare(b, runtime.GOMAXPROCS(0), task)
	defer stop()
	c := make(chan *Job, 1024)
	defer crew.Wait()
	defer close(c)
	for range runtime.GOMAXPROCS(0) {
		crew.Go(func() {
			for range c {
				task()
			}
		})
	}
	way := func(name string, start func(*Job)) turns.Way {
		return turns.Way{Name: name, Turn: func() {
			left.Add(len(jobs))
			for i := range jobs {
				start(&jobs[i])
			}
			left.Wait()
		}}
	}
	turns.Compare(b, len(jobs),
		way("workers", func(j *Job) { x.Add(j) }),
		turns.Way{Name: "waitgroup", Turn: func() {
			for range jobs {
				left.Go(func() {})
			}
			left.Wait()
		}},
		way("go", func(*Job) { go task() }),
		way("chan", func(j *Job) { c <- j }))
}

// BenchmarkWake is how long a function waits to be started on an idle executor, and as a goroutine
// of its own. Twice the p50 of that is the most that it may be. One op is one of each.
func BenchmarkWake(b *testing.B) {
	started := make(chan time.Time, 1)
	x, stop := bare(b, runtime.GOMAXPROCS(0), func() { started <- time.Now() })
	defer stop()
	var woken, made []time.Duration
	for b.Loop() {
		<-time.After(200 * time.Microsecond) // all workers are parked again
		began := time.Now()
		x.Add(&Job{Owner: theirs})
		woken = append(woken, (<-started).Sub(began))
		<-time.After(200 * time.Microsecond)
		began = time.Now()
		go func() { started <- time.Now() }() // the next line waits for it
		made = append(made, (<-started).Sub(began))
	}
	slices.Sort(woken)
	slices.Sort(made)
	b.ReportMetric(float64(woken[len(woken)/2]), "ns-p50-worker")
	b.ReportMetric(float64(made[len(made)/2]), "ns-p50-goroutine")
	b.ReportMetric(float64(woken[len(woken)/2])/float64(made[len(made)/2]), "x-of-goroutine")
}

// BenchmarkTrickle is one task at a time for many workers, as handlers that mostly wait for others have
// them. What a task costs must not grow with those that are idle.
func BenchmarkTrickle(b *testing.B) {
	for _, workers := range []int{2, 64, 2048} {
		b.Run(fmt.Sprintf("workers=%d", workers), func(b *testing.B) {
			ran := make(chan struct{}, 1)
			x, stop := bare(b, workers, func() { ran <- struct{}{} })
			defer stop()
			for int(x.Parked.Load()) < workers {
				runtime.Gosched()
			}
			for b.Loop() {
				x.Add(&Job{Owner: theirs})
				<-ran
			}
		})
	}
}

func BenchmarkInbox(b *testing.B) {
	var q inbox
	j, buf := &Job{Owner: theirs}, make([]*Job, 1)
	b.ReportAllocs()
	for b.Loop() {
		q.push(j)
		q.take(buf)
	}
}
