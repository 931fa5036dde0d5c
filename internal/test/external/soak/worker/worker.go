//go:build linux

package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/node"
)

// cluster is what a node and a remote site both offer.
type cluster interface {
	KV(prefix string) *kv.KV
	Counter(name string) *counter.Counter
	Mutex(name string) *lock.Mutex
}

// worker runs the workloads of one process.
type worker struct {
	node *node.Node
	site string

	quiet      atomic.Bool
	writers    sync.WaitGroup // the loops that end when quiet is set
	background sync.WaitGroup // all other goroutines

	// finals wait for a workload's remaining work and record its final state.
	finals []func(context.Context) error
}

// start starts the workloads. The far site runs those that work across sites, against the home site.
func (w *worker) start(ctx context.Context) error {
	startStatus(ctx, w)
	if *idle {
		return nil
	}
	home := startSites(ctx, w)
	startBank(ctx, w)
	startRegisters(ctx, w, home)
	startCounters(ctx, w, home)
	startLocks(ctx, w, home)
	startCrowds(ctx, w, home)
	if w.site == event.Far {
		return nil
	}
	startEphemeral(ctx, w)
	startLimiters(ctx, w)
	startOnce(ctx, w)
	startBarriers(ctx, w)
	startServices(ctx, w)
	return errors.Join(startTasks(ctx, w), startSchedule(ctx, w), startSagas(ctx, w), startTwoPhase(ctx, w), startShards(ctx, w))
}

const callTimeout = 6 * time.Second

// write repeats step, with random pauses of the given mean, until the worker is quiet. One step in
// twenty gets a deadline so short that it may end in the middle of a call.
func (w *worker) write(ctx context.Context, mean time.Duration, step func(context.Context)) {
	w.writers.Go(func() {
		for sleep(ctx, rand.N(2*mean)) && !w.quiet.Load() {
			timeout := callTimeout
			if rand.N(20) == 0 {
				timeout = rand.N(20 * time.Millisecond)
			}
			ctx, cancel := context.WithTimeout(ctx, timeout)
			step(ctx)
			cancel()
		}
	})
}

// observe repeats step, with a pause before each time, until ctx ends.
func (w *worker) observe(ctx context.Context, pause time.Duration, step func(context.Context)) {
	w.background.Go(func() {
		for sleep(ctx, pause) {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			step(ctx)
			cancel()
		}
	})
}

// serve runs a function that must not return before ctx ends.
func (w *worker) serve(ctx context.Context, name string, run func() error) {
	w.background.Go(func() {
		if err := run(); ctx.Err() == nil {
			fail(name+" returned early", err)
		}
	})
}

// extend gives the rest of a step a new deadline, whether or not ctx has ended.
func extend(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
}

// sleep waits for d, and reports whether ctx is still alive.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// until calls try once a second until it returns nil. If ctx ends first, it returns the last error.
func until(ctx context.Context, try func() error) error {
	for {
		if err := try(); err == nil || !sleep(ctx, time.Second) {
			return err
		}
	}
}
