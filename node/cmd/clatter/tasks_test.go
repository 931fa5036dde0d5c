package main

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

type invoice struct {
	Number int64
	Due    time.Time
}

func TestTasksAreSubmittedShownAndRedriven(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	const payload = `{"Number": 9007199254740993, "Due": {"$time": "2030-01-02T15:04:05Z"}}`
	id := strings.TrimSpace(c.ok(t, "tasks", "submit", "invoices", payload, "--create", "--delay=1h", "--unique=u"))
	require.Contains(t, c.fails(t, exitNotFound, "tasks", "submit", "invocies", "{}"), `did you mean "invoices"?`)
	require.Contains(t, c.fails(t, exitUsage, "tasks", "submit", "invoices", "{Number: 1}"), "not valid JSON")
	duplicate := c.pipe(t, "\xff\xfe{\x00}\x00", "tasks", "submit", "invoices", "--unique=u")
	require.Equal(t, exitConflict, duplicate.code, duplicate.stderr)
	require.Equal(t, id+"\n", duplicate.stdout)
	require.Regexp(t, `(?s)Why +It is delayed until.*"Number": 9007199254740993`, c.ok(t, "tasks", "show", "invoices", id))
	require.Contains(t, c.ok(t, "tasks", "run-now", "invoices", id), "No node has a worker")

	q, err := workqueue.Open[invoice](c.node(t), "invoices", workqueue.Config{})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 5*patience)
	var (
		worker sync.WaitGroup
		fixed  atomic.Bool
	)
	defer worker.Wait()
	defer cancel()
	worker.Go(func() {
		_ = q.Handle(ctx, func(_ context.Context, task *workqueue.Task[invoice]) error {
			if !fixed.Load() {
				return workqueue.Dead(errors.New("broken\x1b[2J"))
			}
			return task.SetResult([]int64{task.Payload.Number, int64(task.Payload.Due.Year())})
		}, workqueue.Workers{N: 1})
	})
	_, err = q.Wait(ctx, workqueue.TaskID(id))
	require.NoError(t, err)
	require.Regexp(t, id+` +dead +1 .*broken\\x1b\[2J`, c.ok(t, "tasks", "list", "invoices", "--state=dead,retry"))
	require.Contains(t, c.fails(t, exitConflict, "queues", "delete", "invoices", "--force", "--yes"), "1 worker node")

	fixed.Store(true)
	require.Contains(t, c.fails(t, exitUsage, "tasks", "redrive", "invoices", "--all"), "Redrive 1 task (dead)")
	for _, verb := range []string{"purge", "redrive"} {
		require.Contains(t, c.fails(t, exitUsage, "tasks", verb, "invoices", "--yes"), "or use --all")
	}
	c.ok(t, "tasks", "redrive", "invoices", id)
	r, err := q.Wait(ctx, workqueue.TaskID(id))
	require.NoError(t, err)
	var got []int64
	require.NoError(t, r.Into(&got))
	require.Equal(t, []int64{9007199254740993, 2030}, got)
	missed := c.fails(t, exitNotFound, "tasks", "redrive", "invoices", id, "dffffffff")
	require.Contains(t, missed, "task "+id+" is done, not dead")
	require.Contains(t, missed, "task dffffffff does not exist")

	var done struct{ Result []int64 }
	c.json(t, &done, "tasks", "submit", "invoices", payload, "--wait")
	require.Equal(t, got, done.Result)
}

func TestQueuesArePausedPurgedAndDeleted(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c, ctx := shared(t), t.Context()
	q, err := workqueue.Open[int](c.node(t), "chores", workqueue.Config{Concurrency: 4})
	require.NoError(t, err)
	require.NoError(t, q.Cron(ctx, "rare", workqueue.Every(100*365*24*time.Hour), func(time.Time) int { return 0 }, workqueue.RunOnce))
	ids, err := q.SubmitAll(ctx, func(yield func(int, []workqueue.TaskOption) bool) {
		for i := 0; i < 1200 && yield(i, nil); i++ {
		}
	})
	require.NoError(t, err)

	c.ok(t, "queues", "pause", "chores")
	require.Regexp(t, `\nchores +paused +1200 `, c.ok(t, "queues"))
	require.Regexp(t, `(?s)Concurrency +4\n.*chores +rare`, c.ok(t, "queues", "show", "chores"))
	var page inspect.Page
	c.json(t, &page, "tasks", "list", "chores", "--limit=1100", "--from", string(ids[1]))
	require.Len(t, page.Tasks, 1100)
	require.Equal(t, string(ids[1101]), page.Next)
	require.Equal(t, "The queue is paused.", page.Tasks[0].Why)
	c.ok(t, "queues", "resume", "chores")

	c.ok(t, "tasks", "cancel", "chores", string(ids[0]), "--yes")
	require.Contains(t, c.fails(t, exitUsage, "tasks", "purge", "chores", "--state=ready", "--order-key=", "--yes"), "--order-key is empty")
	require.Contains(t, c.fails(t, exitUsage, "tasks", "purge", "chores", "--state=ready"), "Delete 1199 tasks (ready)")
	require.Equal(t, "Purged 1000 tasks.\n", c.ok(t, "tasks", "purge", "chores", "--state=ready", "--limit=1000", "--yes"))
	require.Equal(t, "Purged 1 task.\n", c.ok(t, "tasks", "purge", "chores", string(ids[1199]), "--yes"))
	stats, err := q.Stats(ctx)
	require.NoError(t, err)
	require.Equal(t, 198, stats.Ready)
	require.False(t, stats.Paused)

	require.Contains(t, c.ok(t, "queues", "schedules"), "rare")
	c.ok(t, "queues", "unschedule", "chores", "rare", "--yes")
	require.Contains(t, c.fails(t, exitConflict, "queues", "delete", "chores", "--yes"), "198 unfinished tasks, 0 dead tasks and 0 schedules")
	c.ok(t, "queues", "delete", "chores", "--force", "--yes")
	c.fails(t, exitNotFound, "queues", "pause", "chores")
}
