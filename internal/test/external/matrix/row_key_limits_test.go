package matrix

import (
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "fair_key_limits",
		packages: []string{"workqueue"},
		workload: useKeyLimits,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"paused":  "The task of a paused key does not start, while a later task without that key does.",
			"cap":     "A key at its MaxReadyPerKey refuses a submit.",
			"rate":    "A key that has spent its rate starts no further task.",
			"deleted": "After DeleteKey the queue has no task, override or pause of the key.",
		},
	})
}

// useKeyLimits takes a new key through its whole life in each step.
func useKeyLimits(name string) program {
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name+"/"+p.Name(), workqueue.Config{})
		if err != nil {
			return nil, err
		}
		work(p, q, 1, func(context.Context, *workqueue.Task[string]) error { return nil })

		return func(ctx context.Context, c *call) error {
			k := limitedKey{c, q}
			limits := workqueue.Overrides{MaxReadyPerKey: 1, RatePerKey: workqueue.Rate{Starts: 1, Per: 24 * time.Hour}}
			if err := q.OverrideKey(ctx, c.id, limits); err != nil {
				return err
			}

			for _, stage := range []func(context.Context) error{k.pauseAndFill, k.spendRate, k.remove} {
				if err := stage(ctx); err != nil {
					return err
				}
			}
			return nil
		}, nil
	}
}

// limitedKey is the fair key that is named after a call.
type limitedKey struct {
	*call

	queue *workqueue.Queue[string]
}

func (k limitedKey) submit(ctx context.Context) (workqueue.TaskID, error) {
	return k.queue.Submit(ctx, k.id, workqueue.FairKey(k.id))
}

// checkHeld checks that the key's one task has not started when a later task has ended.
func (k limitedKey) checkHeld(ctx context.Context, promise string) error {
	later, err := k.queue.Submit(ctx, "later")
	if err != nil {
		return err
	}
	if _, err := waitFor(ctx, k.call, k.queue, later); err != nil {
		return err
	}

	stats, err := k.queue.KeyStats(ctx, k.id)
	k.check(promise, err != nil || stats.Unstarted == 1 || k.undone(), "%+v", stats)
	return err
}

// pauseAndFill holds a task back, and then lets it run.
func (k limitedKey) pauseAndFill(ctx context.Context) error {
	if err := k.queue.PauseKey(ctx, k.id, math.MaxInt64); err != nil {
		return err
	}
	id, err := k.submit(ctx)
	if err != nil {
		return err
	}

	_, err = k.submit(ctx)
	k.check("cap", err != nil || k.undone(), "a second task was accepted")
	if err != nil && (!errors.Is(err, workqueue.ErrFull) || !strings.Contains(err.Error(), "MaxReadyPerKey")) {
		return err
	}
	if err := k.checkHeld(ctx, "paused"); err != nil {
		return err
	}

	if err := k.frees(k.queue.ResumeKey(ctx, k.id)); err != nil {
		return err
	}
	return errOf(waitFor(ctx, k.call, k.queue, id))
}

func (k limitedKey) spendRate(ctx context.Context) error {
	if _, err := k.submit(ctx); err != nil {
		return err
	}
	return k.checkHeld(ctx, "rate")
}

func (k limitedKey) remove(ctx context.Context) error {
	if err := k.frees(k.queue.DeleteKey(ctx, k.id)); err != nil {
		return err
	}

	stats, err := k.queue.KeyStats(ctx, k.id)
	k.check("deleted", err != nil || stats == (workqueue.KeyStats{}) || k.undone(), "%+v", stats)
	return err
}
