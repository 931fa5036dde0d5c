package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// worker runs the tasks. Its handlers only wait for the duration work, where real ones would do something.
type worker struct{ work time.Duration }

// functions returns one function for each queue, for node.Run. The queues share ten workers. While all of
// them have a backlog, emails get six, thumbnails three and summaries one.
func (w worker) functions() []func(context.Context, *node.Node) error {
	pool := workqueue.NewPool(10)
	share := func(weight int) workqueue.Workers {
		return workqueue.Workers{Pool: pool, Weight: weight, Use: []workqueue.Middleware{reportFinalFailures}}
	}

	return []func(context.Context, *node.Node) error{
		func(ctx context.Context, n *node.Node) error {
			emails, err := openEmails(n)
			if err != nil {
				return err
			}
			return emails.Handle(ctx, w.send, share(6))
		},
		func(ctx context.Context, n *node.Node) error {
			thumbnails, err := openThumbnails(n)
			if err != nil {
				return err
			}
			return thumbnails.Handle(ctx, w.resize, share(3))
		},
		func(ctx context.Context, n *node.Node) error {
			summaries, err := openSummaries(n)
			if err != nil {
				return err
			}

			// Every worker registers the schedule, and each tick becomes one task.
			err = summaries.Cron(ctx, "summary", workqueue.Every(time.Minute), func(tick time.Time) time.Time { return tick }, workqueue.RunOnce)
			if err != nil {
				return err
			}

			return summaries.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[time.Time]) error { return summarize(ctx, n) }, share(1))
		},
	}
}

func (w worker) send(ctx context.Context, t *workqueue.Task[email]) error {
	if !strings.Contains(t.Payload.To, "@") {
		return workqueue.Dead(fmt.Errorf("%q is not an address", t.Payload.To)) // a retry cannot help
	}
	return w.pretend(ctx, fmt.Sprintf("email to %q", t.Payload.To))
}

func (w worker) resize(ctx context.Context, t *workqueue.Task[thumbnail]) error {
	if !strings.HasSuffix(t.Payload.Image, ".png") {
		return fmt.Errorf("image %q not found", t.Payload.Image) // it may still be uploaded, so this is retried
	}
	return w.pretend(ctx, fmt.Sprintf("thumbnail of %q", t.Payload.Image))
}

func (w worker) pretend(ctx context.Context, what string) error {
	fmt.Println("started:", what)
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(w.work):
		fmt.Println("done:", what)
		return nil
	}
}

// summarize also counts the tasks that died outside a handler, which no middleware sees.
func summarize(ctx context.Context, n *node.Node) error {
	for q, err := range n.Admin().Queues(ctx, "") {
		if err != nil {
			return err
		}
		fmt.Printf("summary of %s: %d succeeded, %d ready, %d dead\n", q.Name, q.Succeeded, q.Ready, q.Dead)
	}
	return nil
}

// reportFinalFailures prints the errors after which a task is not retried.
func reportFinalFailures(next workqueue.Run) workqueue.Run {
	return func(ctx context.Context, t workqueue.TaskInfo) error {
		err := next(ctx, t)
		switch {
		case err == nil, errors.Is(err, workqueue.ErrSnoozed), errors.Is(err, workqueue.ErrDiscarded): // not a failure
		case ctx.Err() != nil && !errors.Is(context.Cause(ctx), workqueue.ErrTimeout): // interrupted or cancelled
		case t.LastAttempt, errors.Is(err, workqueue.ErrDead):
			fmt.Printf("failed for good: task %s of %s, attempt %d: %v\n", t.ID, t.Queue, t.Attempts, err)
		}
		return err
	}
}
