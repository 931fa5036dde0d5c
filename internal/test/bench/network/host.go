package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/test/bench/child"
	"github.com/clatter-go/clatter/internal/wait"
)

// order is what the parent sends to a host. The first has Start, and the others have loads.
type order struct {
	Start *setup
	Time  time.Duration
	Loads []load
}

type setup struct {
	Variant variant
	Host    int
	Dir     string
}

// report answers an order. It has the samples of each load, by the load's name.
type report map[string]samples

// system is clatter or etcd, as one host sees it.
type system interface {
	put(ctx context.Context, key string, value []byte) error
	get(ctx context.Context, key string) error
	lock(ctx context.Context, name string) (lease, error)
	submit(ctx context.Context, queue string, payload []byte) error
	// work handles the queue's tasks until ctx ends.
	work(ctx context.Context, queue string, workers int, handle func(payload []byte)) error
	// yield returns nil if the first host leads, and otherwise does its part to make it lead.
	yield(ctx context.Context) error
}

type lease struct {
	unlock func(context.Context) error
	lost   <-chan struct{}
}

// serveOrders is the life of a host. Its system ends with the process.
func serveOrders(ctx context.Context) error {
	var s system
	for o := range child.Orders[order]() {
		if o.Start != nil {
			var err error
			if s, err = join(ctx, *o.Start); err != nil {
				return fmt.Errorf("%s on %s: %w", o.Start.Variant, hostName(o.Start.Host), err)
			}
		}
		if err := child.Report(runLoads(ctx, s, o)); err != nil {
			return err
		}
	}
	return nil
}

// join starts the system, and returns when this host has taken a lock and the first host leads.
func join(ctx context.Context, cfg setup) (system, error) {
	start := startClatter
	if cfg.Variant == etcd {
		start = startEtcd
	}
	s, err := start(ctx, cfg)
	if err != nil {
		return nil, err
	}

	ready := func() error {
		ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
		defer cancel()
		l, err := s.lock(ctx, hostName(cfg.Host))
		if err != nil {
			return err
		}
		if err := l.unlock(ctx); err != nil {
			return err
		}
		return s.yield(ctx)
	}
	for end := time.Now().Add(time.Minute); ; {
		if err := ready(); err == nil || time.Now().After(end) || !wait.Sleep(ctx, 100*time.Millisecond) {
			return s, err
		}
	}
}

func runLoads(ctx context.Context, s system, o order) report {
	ctx, cancel := context.WithTimeout(ctx, o.Time)
	defer cancel()

	var running sync.WaitGroup
	jobs := make([]job, len(o.Loads))
	for i, l := range o.Loads {
		jobs[i].load, jobs[i].system = l, s
		running.Go(func() { jobs[i].run(ctx) })
	}
	running.Wait()

	r := report{}
	for i := range jobs {
		r[jobs[i].Name] = jobs[i].samples
	}
	return r
}
