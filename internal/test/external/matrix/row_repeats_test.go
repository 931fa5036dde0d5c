package matrix

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func init() {
	row(feature{
		name:     "repeats",
		packages: []string{"workqueue", "workqueue/saga"},
		workload: repeatCalls,
		detail:   true,
		promises: promises{
			"once-key": "A Submit that repeats a OnceKey returns the same ID.",
			"unique":   "A Submit with a taken Unique key returns ErrDuplicate and the first ID.",
			"start":    "Another Start of a kept run with the same state does nothing.",
			"cron":     "Cron can be called again at every start.",
		},
	})
	row(feature{
		name:     "refusals",
		packages: []string{"workqueue"},
		workload: leaveNoQueue,
		detail:   true,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"cron":   "A Cron that is refused at a limit changes nothing.",
			"submit": "A Submit that is refused at a limit changes nothing.",
		},
	})
}

func repeatCalls(name string) program {
	return func(p *process) (step, error) {
		q, err := workqueue.Open[int64](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		orders, err := saga.Open(p.Node, name, saga.Config{}, saga.Step[string]{Name: "reserve", Do: succeed})
		if err != nil {
			return nil, err
		}
		first := map[string]workqueue.TaskID{}
		return func(ctx context.Context, c *call) error {
			// A call that adds nothing may be refused only at the limits on results, which every write has.
			repeat := func(promise string, id workqueue.TaskID, err error) error {
				before, known := first[promise]
				if err == nil {
					c.check(promise, !known || id == before || c.mayRepeat(), "%s after %s", id, before)
					first[promise] = id
				} else if known && isAny(err, refusals) {
					c.check(promise, strings.Contains(err.Error(), "not acknowledged"), "%v", err)
				}
				return err
			}
			once, onceErr := q.Submit(ctx, 1, workqueue.OnceKey(name))
			unique, uniqueErr := q.Submit(ctx, 2, workqueue.Unique("key", time.Hour))
			return cmp.Or(
				repeat("once-key", once, onceErr),
				repeat("unique", unique, except(uniqueErr, workqueue.ErrDuplicate)),
				repeat("start", "", orders.Start(ctx, "order", "mug")),
				repeat("cron", "", q.Cron(ctx, "hourly", workqueue.Every(time.Hour), time.Time.Unix, workqueue.RunOnce)))
		}, nil
	}
}

// leaveNoQueue uses no cluster-wide settings, because declaring those creates the queue.
func leaveNoQueue(name string) program {
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			try := func(promise string, add func(*workqueue.Queue[int64]) error) error {
				q, err := workqueue.Open[int64](p.Node, name+"/"+promise+c.id, workqueue.Config{})
				if err != nil {
					return err
				}
				added := add(q)
				err = q.Delete(ctx, workqueue.DeleteOptions{Force: true})
				c.check(promise, err != nil || !isAny(added, refusals), "the queue exists after: %v", added)
				return cmp.Or(added, except(err, workqueue.ErrNoQueue))
			}
			return cmp.Or(
				try("cron", func(q *workqueue.Queue[int64]) error {
					return q.Cron(ctx, "hourly", workqueue.Every(time.Hour), time.Time.Unix, workqueue.RunOnce)
				}),
				try("submit", func(q *workqueue.Queue[int64]) error { return errOf(q.Submit(ctx, 1000)) }))
		}, nil
	}
}
