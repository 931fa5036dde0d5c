package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/workqueue"
)

// manyQueues has 64 callers submit single tasks of 100 B, to one of 1,000 queues and to all of them.
// Each process has two workers for each queue.
func manyQueues(ctx context.Context, b *bench) error {
	d, err := b.open(ctx, layout{})
	if err != nil {
		return err
	}
	if _, err := askAll[None](ctx, d.apps, "OpenQueues", func(int) int { return 1000 }, 0); err != nil {
		return err
	}

	var loads [2]load
	for _, i := range []int{0, 1, 1, 0} { // so that both pay alike for the growing state
		if err := retry(ctx, func(ctx context.Context) error {
			behind, err := d.unhandled(ctx)
			if err == nil && behind > 0 {
				return fmt.Errorf("%d tasks were not handled", behind)
			}
			return err
		}); err != nil {
			return err
		}

		kind := [...]string{loadOneQueue, loadAllQueues}[i]
		pass := *b
		pass.row += "/" + kind // names its profiles
		l, err := pass.runLoad(ctx, d.apps, kind, 64)
		if err != nil {
			return err
		}

		behind, err := d.unhandled(ctx) // submits alone must not count as tasks
		if err != nil {
			return err
		}
		loads[i].rate += (l.rate - float64(behind)/b.Settings.Time.Seconds()) / 2
		loads[i].cpu += l.cpu / 2
	}

	return b.reportPair("in one queue", loads[0], "in 1,000", loads[1])
}

// unhandled returns how many tasks of those queues have not been handled.
func (d *deployment) unhandled(ctx context.Context) (total int64, err error) {
	counts, err := askAll[int64](ctx, d.apps, "Unhandled", nothing, 0)
	for _, n := range counts {
		total += n
	}
	return total, err
}

// OpenQueues starts the workers of n queues, and submits a task to each.
func (a *app) OpenQueues(n int, _ *None) error {
	m, ok := a.member.(clatterMember)
	if !ok {
		return errors.New("the system has no row with many queues")
	}
	for _, name := range numbered("q", n) {
		if err := a.queues.open(a.ctx, m.node, name, workqueue.Config{}, 2); err != nil {
			return err
		}
	}
	return parallel(n, 64, func(i int) error { return a.submitTo(a.ctx, i) })
}

// Unhandled returns by how many this process has submitted more tasks to those queues than it has handled.
func (a *app) Unhandled(_ None, n *int64) error {
	*n = a.queues.submitted.Load() - a.queues.handled.Load()
	return nil
}

func (a *app) submitOperation(s Share) operation {
	queues := 1
	if s.Kind == loadAllQueues {
		queues = len(a.queues.queues)
	}
	return func(ctx context.Context, caller, i int) error {
		return a.submitTo(ctx, (s.Callers[caller]+i*s.Of)*7919%queues)
	}
}

func (a *app) submitTo(ctx context.Context, queue int) error {
	a.queues.submitted.Add(1)
	_, err := a.queues.queues[queue].Submit(ctx, payload)
	return err
}
