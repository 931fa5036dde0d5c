package forkjoin_test

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/forkjoin"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func pool(t testing.TB, workers int) *forkjoin.Pool {
	p := forkjoin.New(workers)
	t.Cleanup(p.Close)
	return p
}

func fib(w *forkjoin.Worker, n int) int {
	if n < 2 {
		return n
	}
	left := forkjoin.Fork(w, fib, n-1)
	right := fib(w, n-2)
	return left.Join(w) + right
}

func TestForksAreJoinedWhoeverRunsThem(t *testing.T) {
	for _, workers := range []int{1, 2, 3, 16} {
		p := pool(t, workers)
		var wg sync.WaitGroup
		for range 4 { // runs share the workers
			wg.Go(func() {
				for range 20 {
					got := 0
					if err := p.Run(t.Context(), func(w *forkjoin.Worker) { got = fib(w, 15) }); err != nil || got != 610 {
						t.Errorf("fib(15) = %d, %v", got, err)
					}
				}
			})
		}
		wg.Wait()
	}
}

func TestARunEndsAfterAllThatWasSpawned(t *testing.T) {
	p := pool(t, 4)
	for range 100 {
		var n atomic.Int64
		var spawn func(w *forkjoin.Worker, depth int)
		spawn = func(w *forkjoin.Worker, depth int) {
			n.Add(1)
			for range 3 * min(depth, 1) {
				w.Spawn(func(w *forkjoin.Worker) { spawn(w, depth-1) })
			}
		}
		require.NoError(t, p.Run(t.Context(), func(w *forkjoin.Worker) {
			spawn(w, 5)
			forkjoin.Fork(w, fib, 5) // and what nobody joins
		}))
		require.EqualValues(t, (729-1)/2, n.Load())
	}
}

func TestLoopsCoverEachIndexOnce(t *testing.T) {
	p := pool(t, 4)
	for _, n := range []int{-1, 0, 1, 7, 5000} {
		for _, grain := range []int{0, 1, 64, 10_000} {
			seen := make([]atomic.Int32, max(n, 0))
			var order []int
			require.NoError(t, p.Run(t.Context(), func(w *forkjoin.Worker) {
				forkjoin.For(w, n, grain, func(_ *forkjoin.Worker, lo, hi int) {
					for i := lo; i < hi; i++ {
						seen[i].Add(1)
					}
				})
				order = forkjoin.Reduce(w, n, max(grain, 10), func(_ *forkjoin.Worker, lo, hi int) []int { return []int{lo, hi} },
					func(a, b []int) []int { return append(a, b...) })
			}))
			for i := range seen {
				require.EqualValues(t, 1, seen[i].Load(), "index %d of %d", i, n)
			}
			require.True(t, slices.IsSorted(order), "neighbours are joined in order")
		}
	}
}

var errBoom = errors.New("boom")

func TestAPanicEndsItsRunOnly(t *testing.T) {
	for _, workers := range []int{1, 4} {
		p := pool(t, workers)
		var bad func(w *forkjoin.Worker, n int) int
		bad = func(w *forkjoin.Worker, n int) int {
			if n == 0 {
				panic(errBoom)
			}
			f := forkjoin.Fork(w, bad, n-1)
			fib(w, 8)
			return f.Join(w)
		}
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				for range 20 {
					unwound := false
					err := p.Run(t.Context(), func(w *forkjoin.Worker) {
						defer func() { unwound = true }()
						if i%2 == 0 {
							bad(w, 10)
						} else {
							fib(w, 10)
						}
					})
					if !unwound || errors.Is(err, errBoom) != (i%2 == 0) {
						t.Errorf("run %d: %v", i, err)
					}
				}
			})
		}
		wg.Wait()
	}
}

func TestAFunctionThatEndsItsGoroutineEndsItsRun(t *testing.T) {
	p := pool(t, 2)
	for range 20 {
		err := p.Run(t.Context(), func(w *forkjoin.Worker) {
			forkjoin.For(w, 100, 1, func(_ *forkjoin.Worker, lo, _ int) {
				if lo == 50 {
					runtime.Goexit()
				}
			})
		})
		e, ok := errors.AsType[*forkjoin.PanicError](err)
		require.True(t, ok, "%v", err)
		require.Nil(t, e.Value)
		got := 0
		require.NoError(t, p.Run(t.Context(), func(w *forkjoin.Worker) { got = fib(w, 10) }), "the worker was replaced")
		require.Equal(t, 55, got)
	}
}

func TestNothingIsStartedAfterTheEndOfTheContext(t *testing.T) {
	p := pool(t, 2)
	ctx, cancel := context.WithCancelCause(t.Context())
	var n atomic.Int64
	err := p.Run(ctx, func(w *forkjoin.Worker) {
		forkjoin.For(w, 1_000_000, 1, func(w *forkjoin.Worker, _, _ int) {
			if n.Add(1) == 100 {
				cancel(errBoom)
				<-w.Context().Done()
			}
		})
	})
	require.ErrorIs(t, err, errBoom)
	require.Less(t, n.Load(), int64(1_000_000))
	require.ErrorIs(t, p.Run(ctx, func(*forkjoin.Worker) { t.Error("it was started") }), errBoom)
	require.Error(t, p.Run(t.Context(), nil))
}

func TestAFutureIsJoinedOnce(t *testing.T) {
	p := pool(t, 1)
	for name, misuse := range map[string]func(*forkjoin.Worker){
		"twice": func(w *forkjoin.Worker) {
			f := forkjoin.Fork(w, fib, 3)
			f.Join(w)
			forkjoin.Fork(w, fib, 4) // the frame is in use again
			f.Join(w)
		},
		"never forked": func(w *forkjoin.Worker) { forkjoin.Future[int, int]{}.Join(w) },
	} {
		_, ok := errors.AsType[*forkjoin.PanicError](p.Run(t.Context(), misuse))
		require.True(t, ok, name)
	}
}

func TestAClosedPoolRunsNothing(t *testing.T) {
	p := forkjoin.New(0)
	p.Close()
	p.Close()
	require.ErrorIs(t, p.Run(t.Context(), func(*forkjoin.Worker) {}), forkjoin.ErrClosed)
}

// The function that joins one that has panicked may be unwound before the run knows of the panic.
func TestManyPanicsOfOneRunEndItOnly(t *testing.T) {
	testsize.Medium(t)
	p := pool(t, 2)
	for range 3000 {
		err := p.Run(t.Context(), func(w *forkjoin.Worker) {
			var begun atomic.Bool
			first := forkjoin.Fork(w, func(*forkjoin.Worker, int) int { begun.Store(true); panic(errBoom) }, 0)
			for end := time.Now().Add(time.Millisecond); !begun.Load() && time.Now().Before(end); {
				runtime.Gosched()
			}
			for range 3 {
				w.Spawn(func(*forkjoin.Worker) { panic(errBoom) })
			}
			first.Join(w)
		})
		require.ErrorIs(t, err, errBoom)
	}
}

// Sleeping stands for computing. The short run's first worker waits in Join while both runs have work.
func TestAJoiningWorkerHelpsOnlyItsOwnRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, long, began := pool(t, 3), make(chan error, 1), time.Now()
		time.AfterFunc(2*time.Second, func() {
			long <- p.Run(t.Context(), func(w *forkjoin.Worker) {
				forkjoin.For(w, 8, 1, func(*forkjoin.Worker, int, int) { time.Sleep(time.Hour) })
			})
		})
		require.NoError(t, p.Run(t.Context(), func(w *forkjoin.Worker) {
			stolen := forkjoin.Fork(w, func(w *forkjoin.Worker, _ int) int {
				time.Sleep(3 * time.Second)
				forkjoin.For(w, 2, 1, func(*forkjoin.Worker, int, int) { time.Sleep(time.Second) })
				return 0
			}, 0)
			time.Sleep(time.Second)
			stolen.Join(w)
		}))
		took := time.Since(began)
		require.NoError(t, <-long)
		require.Equal(t, 4*time.Second, took)
	})
}

func TestWhatWaitsIsNotStartedAfterTheEndOfTheContext(t *testing.T) {
	p := pool(t, 1)
	ctx, cancel := context.WithCancelCause(t.Context())
	var n atomic.Int64
	err := p.Run(ctx, func(w *forkjoin.Worker) {
		first := forkjoin.Fork(w, fib, 1)
		for range 100 {
			w.Spawn(func(*forkjoin.Worker) { n.Add(1) })
		}
		cancel(errBoom)
		for range 5000 { // more than the ring has room for
			w.Spawn(func(*forkjoin.Worker) { n.Add(1) })
		}
		first.Join(w)
	})
	require.ErrorIs(t, err, errBoom)
	require.Zero(t, n.Load())
}

func TestARunThatHasNotBegunEndsWithItsContext(t *testing.T) {
	p := pool(t, 1)
	begun, release, first := make(chan bool), make(chan bool), make(chan error)
	go func() { first <- p.Run(context.Background(), func(*forkjoin.Worker) { close(begun); <-release }) }()
	<-begun
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	second := make(chan error, 1)
	go func() { second <- p.Run(ctx, func(*forkjoin.Worker) { t.Error("it was started") }) }()
	select {
	case err := <-second:
		require.ErrorIs(t, err, context.DeadlineExceeded)
	case <-time.After(30 * time.Second):
		t.Error("it waits for a worker")
	}
	close(release)
	require.NoError(t, <-first)
}

func TestNeitherForkNorSpawnAllocates(t *testing.T) {
	var allocations float64
	require.NoError(t, pool(t, 1).Run(t.Context(), func(w *forkjoin.Worker) {
		allocations = testing.AllocsPerRun(100, func() {
			w.Spawn(func(*forkjoin.Worker) {})
			fib(w, 5)
		})
	}))
	require.Zero(t, allocations)
}
