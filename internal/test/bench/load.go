package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/pprof"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// operation is the i-th call of one caller.
type operation func(ctx context.Context, caller, i int) error

// Window is the time in which operations count. The time before it is the warm-up.
type Window struct {
	Begin, End time.Time
	Timed      bool   // each operation is timed
	Profile    string // file for a CPU profile; "" for none
}

// Tally is what callers did in a window.
type Tally struct {
	Operations int
	Latencies  []time.Duration
	Holds      []Hold // of the contended lock
}

// run has each caller start its next operation when the last one has returned. Any error fails the
// measurement. An operation that ends after the window is timed but not counted, so that a stall at
// the end shows in both figures.
func (w Window) run(ctx context.Context, callers int, op operation) (Tally, error) {
	var begun, over atomic.Bool
	tallies, errs := make([]Tally, callers), make([]error, callers)
	var wg sync.WaitGroup
	for caller := range callers {
		wg.Go(func() {
			// Callers that shared a context would contend for its channel.
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()

			var t Tally
			var err error
			for i, last := 0, time.Now(); err == nil && !over.Load(); i++ {
				err = op(ctx, caller, i)
				counts := begun.Load()
				if counts && !over.Load() {
					t.Operations++
				}
				if w.Timed {
					took := time.Since(last)
					last = last.Add(took)
					if counts {
						t.Latencies = append(t.Latencies, took)
					}
				}
			}

			tallies[caller], errs[caller] = t, err
		})
	}

	time.Sleep(time.Until(w.Begin))
	began := time.Now()
	begun.Store(true)
	stopProfile, err := profile(w.Profile)
	time.Sleep(time.Until(began.Add(w.End.Sub(w.Begin))))
	over.Store(true)
	elapsed := time.Since(began)

	if err == nil {
		err = stopProfile()
	}
	wg.Wait()

	for _, failed := range errs {
		if failed != nil {
			return Tally{}, failed
		}
	}

	t := sum(tallies)
	// A busy process wakes late, which must not count as speed.
	t.Operations = int(float64(t.Operations)*w.End.Sub(w.Begin).Seconds()/elapsed.Seconds() + 0.5)
	return t, err
}

func sum(tallies []Tally) (all Tally) {
	for _, t := range tallies {
		all.Operations += t.Operations
		all.Latencies = append(all.Latencies, t.Latencies...)
		all.Holds = append(all.Holds, t.Holds...)
	}
	return all
}

// p99 returns the least latency that 99 % of the operations do not exceed. There must be one.
func (t Tally) p99() time.Duration {
	slices.Sort(t.Latencies)
	return t.Latencies[(len(t.Latencies)*99+99)/100-1]
}

// profile starts a CPU profile, unless path is "".
func profile(path string) (stop func() error, err error) {
	if path == "" {
		return func() error { return nil }, nil
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() error {
		pprof.StopCPUProfile()
		return f.Close()
	}, nil
}

// load is the outcome of a closed loop.
type load struct {
	Tally
	rate float64 // operations per second
	cpu  float64 // microseconds per operation, of the callers and all members
}

// measureLoad gives run a window that begins after a warm-up of a sixth of its length.
func (b *bench) measureLoad(run func(Window) (Tally, error)) (load, error) {
	begin := time.Now().Add(b.Settings.Time / 6)
	w := Window{Begin: begin, End: begin.Add(b.Settings.Time)}
	var cpu time.Duration
	var wg sync.WaitGroup
	wg.Go(func() {
		time.Sleep(time.Until(w.Begin))
		before := cpuTime(b.cluster.running())
		time.Sleep(time.Until(w.End))
		cpu = cpuTime(b.cluster.running()) - before
	})
	t, err := run(w)
	wg.Wait()
	if err != nil {
		return load{}, err
	}
	if t.Operations == 0 {
		return load{}, errors.New("no operation finished: use a longer -time")
	}
	ops := float64(t.Operations)
	return load{t, ops / b.Settings.Time.Seconds(), float64(cpu.Microseconds()) / ops}, nil
}

// closedLoop measures callers in this process.
func (b *bench) closedLoop(ctx context.Context, callers int, op operation) (load, error) {
	return b.measureLoad(func(w Window) (Tally, error) {
		w.Profile = b.profilePath("")
		return w.run(ctx, callers, op)
	})
}

func (l load) note() string { return fmt.Sprintf("(%.1f µs of CPU each)", l.cpu) }

// parallel calls fn for 0 to n-1, at most limit at a time.
func parallel(n, limit int, fn func(i int) error) error {
	var group errgroup.Group
	group.SetLimit(limit)
	for i := range n {
		group.Go(func() error { return fn(i) })
	}
	return group.Wait()
}

// numbered returns n names, so that no measurement formats one.
func numbered(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%s%05d", prefix, i)
	}
	return names
}
