package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// queue opens a queue under the shortest lease, since tests wait for its end.
func (c *console) queue(name string) (*workqueue.Queue[string], error) {
	return workqueue.Open[string](c.node, name, workqueue.Config{Lease: 3 * time.Second})
}

func (c *console) tasks(ctx context.Context, what, name, arg string) (any, error) {
	q, err := c.queue(name)
	if err != nil {
		return nil, err
	}
	switch what {
	case "submit":
		return q.Submit(ctx, arg)
	case "work":
		return c.work(ctx, q)
	case "run":
		return "", c.run(q, arg)
	case "result":
		r, err := q.Wait(ctx, workqueue.TaskID(arg))
		var claim uint64
		if r.State == "done" {
			err = r.Into(&claim)
		}
		return fmt.Sprint(r.State, " ", claim), err
	}
	s, err := q.Stats(ctx)
	if what == "ended" {
		return fmt.Sprint(s.Ready+s.Scheduled+s.Waiting+s.Running+s.Retry, " ", s.Succeeded, " ", s.Failed), err
	}
	return s.Ready, err
}

// work waits for a task and keeps it. It returns who leads.
func (c *console) work(ctx context.Context, q *workqueue.Queue[string]) (string, error) {
	if _, err := q.Reserve(ctx, patience); err != nil {
		return "", err
	}
	s, err := c.node.Status(ctx)
	return s.Leader, err
}

// run runs tasks until the process ends, and appends a line to the file as each attempt begins
// and when its handler stops:
//
//	begin TASK CLAIM TIME
//	end TASK CLAIM TIME [CAUSE: why it was told to stop]
//
// Times are those of the machine's clock, which all processes on it share.
func (c *console) run(q *workqueue.Queue[string], file string) error {
	log, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	note := func(what string, t *workqueue.Task[string], cause string) {
		// One write, which also a kill leaves whole.
		fmt.Fprintln(log, what, t.ID, uint64(t.Claim), time.Now().UnixNano(), cause)
	}
	go func() { // it ends with the process
		defer log.Close()
		_ = q.Handle(context.Background(), func(ctx context.Context, t *workqueue.Task[string]) error {
			note("begin", t, "")
			takes, _ := time.ParseDuration(t.Payload)
			if t.Attempt > 1 {
				takes = min(takes, 10*time.Millisecond)
			}
			select {
			case <-ctx.Done():
				note("end", t, context.Cause(ctx).Error())
			case <-time.After(takes):
				note("end", t, "")
			}
			// Done in any case: what is said under a claim that was lost must not count.
			return t.SetResult(uint64(t.Claim))
		}, workqueue.Workers{N: 8})
	}()
	return nil
}
