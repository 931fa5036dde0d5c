//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

// faultsPerRound is how many faults follow each other before every feature must work again. Within a
// round only Raft must recover, so that faults also hit features that are still recovering.
const faultsPerRound = 10

// Run builds the worker, runs the cluster under faults, and loads what the workers record into h. It
// fails if it cannot run, if a worker exits by itself, if the cluster stops making progress, or if its
// final state cannot be read back.
func Run(ctx context.Context, cfg Config, h *soak.History) error {
	net, err := newNetwork(len(allHosts))
	if err != nil {
		return err
	}
	defer net.close()
	c := &cluster{Config: cfg, net: net, history: h, root: cfg.Dir, data: cfg.Dir}
	err = c.run(ctx)
	c.close()
	return errors.Join(err, h.Load(cfg.Dir))
}

func (c *cluster) run(ctx context.Context) error {
	if _, err := proc.Build(c.root, "internal/test/external/soak/worker"); err != nil {
		return err
	}
	c.epoch = event.Clock()
	if err := c.start(allHosts...); err != nil {
		return err
	}
	if err := c.awaitProgress(ctx); err != nil {
		return err
	}
	faults := &plan{rng: rand.New(rand.NewPCG(c.Seed, 0))}
	for end := c.now() + c.Duration; c.now() < end; {
		if err := c.round(ctx, faults, end); err != nil {
			return err
		}
	}
	if err := c.finish(ctx); err != nil {
		return err
	}
	return c.checkStoredState(ctx)
}

func (c *cluster) round(ctx context.Context, faults *plan, end time.Duration) error {
	for i := 0; i < faultsPerRound && c.now() < end; i++ {
		leader := c.history.Latest(event.Status, Survivor).Status.Leader
		f := faults.next(slices.IndexFunc(homeHosts, func(i int) bool { return nodeName(i) == leader }))
		sleep(ctx, f.gap)
		c.log(fmt.Sprintf("%v, leader %s", f, leader))
		if err := c.inject(ctx, f); err != nil {
			return fmt.Errorf("%v: %w", f, err)
		}
		since := c.now()
		if err := c.await(ctx, "recovery", func() []string { return c.history.Degraded(c.running(), since, 0) }); err != nil {
			return err
		}
	}
	return c.awaitProgress(ctx)
}

// awaitProgress waits until every node has a replica and every feature works in every process.
func (c *cluster) awaitProgress(ctx context.Context) error {
	h, procs, since := c.history, c.running(), c.now()
	return c.await(ctx, "progress of every feature", func() []string {
		return slices.Concat(h.Degraded(procs, since, standbys), h.Stalled(procs, since), h.Lagging(procs, since))
	})
}

// finish ends the workload, waits until all copies are current, and has the final state recorded.
func (c *cluster) finish(ctx context.Context) error {
	if err := c.execute(ctx, event.Quiet, allHosts...); err != nil {
		return err
	}
	since := c.now()
	if err := c.await(ctx, "convergence", func() []string { return c.history.Lagging(c.running(), since) }); err != nil {
		return err
	}
	return c.execute(ctx, event.Final, 0)
}
