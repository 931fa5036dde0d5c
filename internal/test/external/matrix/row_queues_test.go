package matrix

import (
	"cmp"
	"context"
	"maps"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

var queuePromises = promises{
	"not-lost":  "A durable task runs after Submit has returned nil.",
	"no-effect": "A task that was refused never runs.",
	"exclusive": "Tasks with one OrderKey run one at a time.",
	"attempts":  "An attempt counts only if it fails or loses its worker.",
	"after":     "A task waits for the tasks named in After.",
}

func init() {
	all := promises{"memory": "Working off tasks is never refused for memory, also if the handler is made idempotent with once.Do."}
	maps.Copy(all, queuePromises)
	row(feature{
		name:     "queues",
		packages: []string{"workqueue", "workqueue/queuetype"},
		workload: func(name string) program { return useQueues(name, handleTasks) },
		drains:   "not-lost",
		promises: all,
	})
}

// A workerStart starts the workers of a process.
type workerStart func(p *process, name string, q *workqueue.Queue[string], handle workqueue.Handler[string]) error

func handleTasks(p *process, name string, q *workqueue.Queue[string], handle workqueue.Handler[string]) error {
	p.serve(func(ctx context.Context) error {
		return q.Handle(ctx, func(ctx context.Context, t *workqueue.Task[string]) error {
			if !strings.HasPrefix(t.Payload, "after ") {
				if err := t.Checkpoint("begun"); err != nil {
					return err
				}
			}
			if err := handle(ctx, t); err != nil {
				return err
			}
			_, _, err := once.Do(ctx, p.Node, name+"/"+string(t.ID), func(context.Context, lock.Token) (bool, error) { return true, nil })
			p.check("memory", err == nil || !strings.Contains(err.Error(), string(node.LimitMemoryBytes)), "%v", err)
			return t.SetResult(t.Payload)
		}, workqueue.Workers{N: 2})
	})
	return nil
}

func useQueues(name string, startWorkers workerStart) program {
	var done tally
	var ordered resource
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{MaxAttempts: 10, Timeout: time.Minute, Concurrency: 8})
		if err != nil {
			return nil, err
		}
		err = startWorkers(p, name, q, func(ctx context.Context, t *workqueue.Task[string]) error {
			p.check("attempts", t.Attempt == 1 || p.mayRepeat(), "attempt %d of %s", t.Attempt, t.Payload)
			if first, ok := strings.CutPrefix(t.Payload, "after "); ok {
				p.check("after", done.get(first) > 0, "%s has not run", first)
			} else if err := ordered.use(ctx, p, 0, workTime); err != nil {
				return err
			}
			done.add(t.Payload)
			return nil
		})
		return func(ctx context.Context, c *call) error {
			submit := func(payload string, opts ...workqueue.TaskOption) (workqueue.TaskID, error) {
				id, err := q.Submit(ctx, payload, opts...)
				if err == nil {
					c.eventually("not-lost", done.has(payload))
				} else if noEffect(err) {
					c.eventually("no-effect", func(context.Context, *node.Node) error { return want(done.get(payload) == 0, "it ran after: %v", err) })
				}
				return id, err
			}
			id, err := submit(c.id, workqueue.OrderKey("account"), workqueue.Unique(c.id, 0), workqueue.OnceKey(name+"/"+c.id))
			if err != nil {
				return err
			}
			id, err = submit("after "+c.id, workqueue.After(id), workqueue.Delay(time.Second), workqueue.Priority(5))
			if err != nil {
				return err
			}
			_, err = p.KV(name).Txn(ctx, func(tx *kv.Tx) error {
				tx.Put("/last", []byte(c.id))
				return errOf(q.Submit(ctx, "after "+c.id, workqueue.InTx(tx), workqueue.After(id)))
			})
			if err := cmp.Or(err, errOf(q.Stats(ctx)), errOf(q.Info(ctx, id))); err != nil {
				return err
			}
			result, err := q.Wait(ctx, id)
			if c.undone() {
				return errNotYet
			}
			return cmp.Or(err, want(result.State == "done", "%+v", result))
		}, err
	}
}
