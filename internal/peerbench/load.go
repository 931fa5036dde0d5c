package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// operation is the i-th call of one caller.
type operation func(ctx context.Context, caller, i int) error

// load is the outcome of a closed loop.
type load struct {
	rate float64 // operations per second
	cpu  float64 // microseconds per operation, of the callers and all members
}

// closedLoop has each caller start its next operation when the last one has returned. It warms up
// for a quarter of the time and then measures. Any error fails the measurement.
func (b *bench) closedLoop(ctx context.Context, callers int, op operation) (load, error) {
	var over atomic.Bool
	counts := make([]struct {
		atomic.Int64
		_ [56]byte // a cache line for each caller
	}, callers)
	errs := make([]error, callers)
	var wg sync.WaitGroup
	for caller := range callers {
		wg.Go(func() {
			// Callers that shared a context would contend for its channel.
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			for i := 0; !over.Load() && errs[caller] == nil; i++ {
				errs[caller] = op(ctx, caller, i)
				counts[caller].Add(1)
			}
		})
	}
	sample := func() (ops int64, cpu time.Duration, at time.Time) {
		for i := range counts {
			ops += counts[i].Load()
		}
		return ops, cpuTime(b.cluster.servers()), time.Now()
	}
	time.Sleep(b.Settings.Time / 4)
	stopProfile, err := b.profile()
	ops0, cpu0, began := sample()
	time.Sleep(b.Settings.Time)
	ops1, cpu1, ended := sample()
	over.Store(true)
	if err == nil {
		err = stopProfile()
	}
	wg.Wait()
	for _, failed := range errs {
		if failed != nil {
			return load{}, failed
		}
	}
	if ops1 == ops0 {
		return load{}, errors.New("no operation finished: use a longer -time")
	}
	ops := float64(ops1 - ops0)
	return load{rate: ops / ended.Sub(began).Seconds(), cpu: float64((cpu1 - cpu0).Microseconds()) / ops}, err
}

// reportRate runs a closed loop and records its rate.
func (b *bench) reportRate(ctx context.Context, callers int, op operation) error {
	l, err := b.closedLoop(ctx, callers, op)
	if err != nil {
		return err
	}
	return b.report("", l.rate, perSecond, l.note())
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
