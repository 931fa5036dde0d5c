package matrix

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// These rows remove what an earlier step has made, so they also do it while nothing can be added.
func init() {
	row(feature{
		name:     "task_cleanup",
		packages: []string{"workqueue"},
		workload: cleanUpTasks,
		detail:   true,
		grants:   []node.Role{{Manage: []string{"app/"}}},
	})
	row(feature{
		name:     "queue_cleanup",
		packages: []string{"workqueue"},
		workload: cleanUpQueues,
		detail:   true,
		grants:   []node.Role{{Manage: []string{"app/"}}},
	})
	row(feature{
		name:     "schedule_cleanup",
		packages: []string{"workqueue"},
		workload: cleanUpSchedules,
		detail:   true,
	})
	row(feature{
		name:     "saga_cleanup",
		packages: []string{"workqueue/saga"},
		workload: cleanUpRuns,
		detail:   true,
		promises: promises{
			"discarded": "A discarded run is not counted as active.",
		},
	})
}

// A stock holds the IDs of things that steps have made, by node.
type stock struct {
	mu  sync.Mutex
	ids map[string][]string
}

// rotate removes the node's oldest thing, and then adds things until it has two.
func (s *stock) rotate(c *call, add func(id string) (string, error), remove func(id string) error) error {
	s.mu.Lock()
	ids := s.ids[c.Name()]
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ids[c.Name()] = ids
	}()
	if len(ids) > 0 {
		if err := c.frees(remove(ids[0])); err != nil {
			return err
		}
		ids = ids[1:]
	}
	for len(ids) < 2 {
		id, err := add(fmt.Sprint(c.id, "-", len(ids)))
		if err != nil {
			return err
		}
		ids = append(ids, id)
	}
	return nil
}

func newStock() *stock { return &stock{ids: map[string][]string{}} }

func cleanUpTasks(name string) program {
	tasks := newStock()
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			return tasks.rotate(c, func(payload string) (string, error) {
				id, err := q.Submit(ctx, payload)
				return string(id), err
			}, func(text string) error {
				id := workqueue.TaskID(text)
				err := except(q.Cancel(ctx, id, "not needed"), workqueue.ErrNotFound)
				return cmp.Or(err, errOf(q.Purge(ctx, workqueue.Filter{States: []string{"cancelled"}, IDs: []workqueue.TaskID{id}})))
			})
		}, nil
	}
}

func cleanUpQueues(name string) program {
	queues := newStock()
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			return queues.rotate(c, func(id string) (string, error) {
				q, err := workqueue.Open[string](p.Node, name+"/"+id, workqueue.Config{})
				if err != nil {
					return "", err
				}
				return id, errOf(q.Submit(ctx, id))
			}, func(id string) error {
				q, err := workqueue.Open[string](p.Node, name+"/"+id, workqueue.Config{})
				if err != nil {
					return err
				}
				return except(q.Delete(ctx, workqueue.DeleteOptions{Force: true}), workqueue.ErrNoQueue)
			})
		}, nil
	}
}

func cleanUpSchedules(name string) program {
	schedules := newStock()
	return func(p *process) (step, error) {
		q, err := workqueue.Open[int64](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			return schedules.rotate(c, func(id string) (string, error) {
				return id, q.Cron(ctx, id, workqueue.Every(time.Hour), time.Time.Unix, workqueue.RunOnce)
			}, func(id string) error { return q.RemoveCron(ctx, id) })
		}, nil
	}
}

func cleanUpRuns(name string) program {
	runs := newStock()
	return func(p *process) (step, error) {
		name, inspector := name+"/"+p.Name(), saga.Inspect(p.Node)
		orders, err := saga.Open(p.Node, name, saga.Config{}, saga.Step[string]{Name: "reserve", Do: succeed})
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			err := runs.rotate(c, func(id string) (string, error) { return id, orders.Start(ctx, id, "") }, func(id string) error {
				return except(cmp.Or(orders.Abort(ctx, id, "cancelled"), inspector.Discard(ctx, name, id)), saga.ErrNotFound)
			})
			if err != nil {
				return err
			}
			open, _, err := inspector.Unfinished(ctx, name, saga.Page{})
			if err != nil {
				return err
			}
			info, err := inspector.Saga(ctx, name)
			c.check("discarded", err != nil || info.Active == len(open) || c.mayRepeat(), "%d runs: %+v", len(open), info)
			return err
		}, nil
	}
}
