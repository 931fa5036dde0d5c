package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func init() {
	row(feature{
		name:     "long_sagas",
		packages: []string{"workqueue/saga"},
		workload: useLongSaga,
		detail:   true,
		promises: promises{
			"hands-over": "A node that leaves finishes the call in progress, and hands the run to another.",
			"finishes":   "A run that was started ends as done.",
		},
	})
	row(feature{
		name:     "stuck_sagas",
		packages: []string{"workqueue/saga"},
		workload: useStuckSaga,
		detail:   true,
		drains:   "stuck",
		promises: promises{
			"stuck": "A run whose final step has used up its attempts is stuck.",
		},
	})
	row(feature{
		name:     "saga_redrives",
		packages: []string{"workqueue/saga"},
		workload: useRedrive,
		detail:   true,
		promises: promises{
			"redriven":   "Redrive lets a stuck run finish.",
			"alert-ends": "Only a stuck run leaves a dead task in the queue of its saga.",
		},
	})
	row(feature{
		name:     "changed_sagas",
		packages: []string{"workqueue/saga"},
		workload: useChangedSaga,
		detail:   true,
		promises: promises{
			"stuck-after": "A run that workers have refused for StuckAfter is stuck.",
		},
	})
}

func succeed(context.Context, saga.Call, *string) error { return nil }

// workOnSaga opens a saga, and handles its runs for as long as the node lives.
func workOnSaga(p *process, name string, steps ...saga.Step[string]) (*saga.Saga[string], error) {
	s, err := saga.Open(p.Node, name, saga.Config{StuckAfter: time.Minute}, steps...)
	if err == nil {
		p.serve(func(ctx context.Context) error { return s.Handle(ctx, workqueue.Workers{N: 1}) })
	}
	return s, err
}

// hasStatus returns a test for call.eventually.
func hasStatus(name, id string, status saga.Status) func(context.Context, *node.Node) error {
	return func(ctx context.Context, n *node.Node) error {
		run, err := saga.Inspect(n).Run(ctx, name, id)
		return cmp.Or(err, want(run.Status == status, "run %s is %v: %s", id, run.Status, run.Err))
	}
}

// startOnce returns a step that starts one run for its node, and expects it to reach a status.
func startOnce(s *saga.Saga[string], name, promise string, status saga.Status) step {
	started := false
	return func(ctx context.Context, c *call) error {
		if started {
			return nil
		}
		if err := s.Start(ctx, c.Name(), ""); err != nil {
			return err
		}
		started = true
		c.eventually(promise, hasStatus(name, c.Name(), status))
		return nil
	}
}

func useLongSaga(name string) program {
	return func(p *process) (step, error) {
		steps := make([]saga.Step[string], 14) // each is short, and together they take longer than Leave waits
		for i := range steps {
			steps[i] = saga.Step[string]{Name: fmt.Sprint("part", i), Do: func(ctx context.Context, c saga.Call, _ *string) error {
				err := pause(ctx, workTime)
				p.check("hands-over", !errors.Is(err, workqueue.ErrDraining) || p.allows(context.DeadlineExceeded), "%s began during Leave and was interrupted", c.Key)
				return err
			}}
		}
		s, err := workOnSaga(p, name, steps...)
		return startOnce(s, name, "finishes", saga.Done), err
	}
}

func useStuckSaga(name string) program {
	return func(p *process) (step, error) {
		hang := func(ctx context.Context, _ saga.Call, _ *string) error { return pause(ctx, time.Hour) }
		s, err := workOnSaga(p, name, saga.Step[string]{Name: "ship", Do: hang, Timeout: 1500 * time.Millisecond, Attempts: 2, Final: true})
		return startOnce(s, name, "stuck", saga.Stuck), err
	}
}

func useRedrive(name string) program {
	var repaired tally
	return func(p *process) (step, error) {
		ship := func(_ context.Context, _ saga.Call, id *string) error {
			return want(repaired.get(*id) > 0, "the carrier is down")
		}
		s, err := workOnSaga(p, name, saga.Step[string]{Name: "ship", Do: ship, Attempts: 1, Final: true})
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			if err := s.Start(ctx, c.id, c.id); err != nil {
				return err
			}
			err := cmp.Or(errOf(s.Wait(ctx, c.id)), pause(ctx, workTime))
			if err == nil {
				repaired.add(c.id)
				err = s.Redrive(ctx, c.id)
			}
			if c.undone() {
				return errNotYet
			}
			if err != nil {
				return err
			}
			c.eventually("redriven", hasStatus(name, c.id, saga.Done))
			c.eventually("alert-ends", func(ctx context.Context, n *node.Node) error {
				q, err := workqueue.Open[string](n, saga.Prefix+name, workqueue.Config{})
				if err != nil {
					return err
				}
				stats, statsErr := q.Stats(ctx)
				info, err := saga.Inspect(n).Saga(ctx, name)
				return cmp.Or(statsErr, err, want(stats.Dead == info.Stuck, "%d dead tasks, %d stuck runs", stats.Dead, info.Stuck))
			})
			return nil
		}, nil
	}
}

func useChangedSaga(name string) program {
	return func(p *process) (step, error) {
		old, err := saga.Open(p.Node, name, saga.Config{}, saga.Step[string]{Name: "removed", Do: succeed})
		if err != nil {
			return nil, err
		}
		_, err = workOnSaga(p, name, saga.Step[string]{Name: "added", Do: succeed})
		return startOnce(old, name, "stuck-after", saga.Stuck), err
	}
}
