package peers

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alitto/pond/v2"
	"github.com/panjf2000/ants/v2"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/forkjoin"
)

const crowd = 10_000

// A pool has a worker for each processor. run gives it a crowd of empty tasks from one goroutine
// and waits for their end, in the cheapest way that it has.
type pool struct {
	name string
	run  func() error
}

// BenchmarkEmpty is tasks that do nothing. Spawn is called inside its pool, and all others from
// outside. A volatile queue does more than a pool: its tasks have ids, attempts and results.
func BenchmarkEmpty(b *testing.B) {
	b.Run("forkjoin", func(b *testing.B) { race(b, forkjoinPool(b)) })
	b.Run("volatile", func(b *testing.B) { race(b, volatilePool(b)) })
}

// race reports the time per task of ours and of the other pools. One op runs each once, in random
// order; p10 counts, since whoever else uses the machine can only slow a pool down.
func race(b *testing.B, ours pool) {
	pools := []pool{ours, {"go", goroutines}, antsPool(b), {"chan", channel}, {"pond", pondPool}}
	took := make([][]time.Duration, len(pools))
	for b.Loop() {
		for _, i := range rand.Perm(len(pools)) {
			began := time.Now()
			err := pools[i].run()
			took[i] = append(took[i], time.Since(began))
			require.NoError(b, err)
		}
	}
	p10 := func(i int) float64 { slices.Sort(took[i]); return float64(took[i][b.N/10]) / crowd }
	for i, p := range pools {
		b.ReportMetric(p10(i), "ns-"+p.name)
		if i > 0 {
			b.ReportMetric(p10(i)/p10(0), "x-"+p.name)
		}
	}
}

func forkjoinPool(b *testing.B) pool {
	p := forkjoin.New(runtime.GOMAXPROCS(0))
	b.Cleanup(p.Close)
	return pool{"clatter", func() error {
		return p.Run(b.Context(), func(w *forkjoin.Worker) {
			for range crowd {
				w.Spawn(func(*forkjoin.Worker) {})
			}
		})
	}}
}

func volatilePool(b *testing.B) pool {
	var count atomic.Int64
	handled := make(chan struct{}, 1)
	cfg := workqueue.Config{Mode: workqueue.Volatile}
	q := handle(b, cluster(b, 1, inMemory)[0], cfg, runtime.GOMAXPROCS(0), func() {
		if count.Add(1)%crowd == 0 {
			handled <- struct{}{}
		}
	})
	ctx := b.Context()
	return pool{"clatter", func() error {
		for range crowd {
			if _, err := q.Submit(ctx, nil); err != nil {
				return err
			}
		}
		for <-handled; ; runtime.Gosched() { // a timer would take as long as the crowd
			if done, err := (clatterQueue{q}).finished(ctx); done || err != nil {
				return err
			}
		}
	}}
}

func goroutines() error {
	var all sync.WaitGroup
	for range crowd {
		all.Go(func() {})
	}
	all.Wait()
	return nil
}

func antsPool(b *testing.B) pool {
	p, err := ants.NewPool(runtime.GOMAXPROCS(0), ants.WithPreAlloc(true))
	require.NoError(b, err)
	b.Cleanup(p.Release)
	return pool{"ants", func() error {
		var all sync.WaitGroup
		all.Add(crowd)
		task := all.Done // one allocation for all
		for range crowd {
			if err := p.Submit(task); err != nil {
				return err
			}
		}
		all.Wait()
		return nil
	}}
}

// channel starts workers for each crowd: to wait for those is cheaper than to count tasks.
func channel() error {
	work := make(chan func(), 1024)
	var crew sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		crew.Go(func() {
			for task := range work {
				task()
			}
		})
	}
	for range crowd {
		work <- func() {}
	}
	close(work)
	crew.Wait()
	return nil
}

// pondPool does so, too, and calls Go because Submit would make a future for each task.
func pondPool() error {
	p := pond.NewPool(runtime.GOMAXPROCS(0))
	defer p.StopAndWait()
	for range crowd {
		if err := p.Go(func() {}); err != nil {
			return err
		}
	}
	return nil
}
