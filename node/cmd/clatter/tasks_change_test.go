package main

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue"
)

func TestSeveralTasksAreListedAndChanged(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c, ctx := shared(t), t.Context()
	q, err := workqueue.Open[string](c.node(t), "several", workqueue.Config{})
	require.NoError(t, err)
	var ids []string
	for i := range 4 {
		id, err := q.Submit(ctx, fmt.Sprint("p", i), workqueue.Delay(time.Duration(i)*time.Hour), workqueue.FairKey(fmt.Sprint("k", i%2)))
		require.NoError(t, err)
		ids = append(ids, string(id))
	}
	r, err := q.Reserve(ctx, time.Minute)
	require.NoError(t, err)
	require.NoError(t, r.Nack(ctx, workqueue.RetryAfter(time.Hour, errors.New("no route"))))
	require.Regexp(t, `(?s)"p3".*"p2".*"p1".*no route.*"p0"`, c.ok(t, "tasks", "list", "several", "--newest", "--payloads"))

	require.Contains(t, c.fails(t, exitUsage, "tasks", "cancel", "several", "--yes"), "--all")
	require.Contains(t, c.fails(t, exitUsage, "tasks", "cancel", "several", "--key=k1"), "Cancel 2 tasks")
	require.Equal(t, "Ended the delay of 1 task.\n", c.ok(t, "tasks", "run-now", "several", "--state=retry", "--yes"))
	require.Equal(t, "Cancelled 2 tasks.\n", c.ok(t, "tasks", "cancel", "several", "--key=k1", "--yes"))
	require.Contains(t, c.fails(t, exitNotFound, "tasks", "run-now", "several", ids[1], ids[2]), ids[1]+" is cancelled")

	_, err = q.Submit(ctx, "late", workqueue.Deadline(time.Now().Add(-time.Hour)))
	require.NoError(t, err)
	require.Contains(t, c.pipe(t, "", "tasks", "redrive", "several", "--all", "--yes").stderr, "Some tasks stay dead")
	require.Equal(t, "Redrove 1 task.\n", c.ok(t, "tasks", "redrive", "several", "--expired", "--yes"))
	require.Equal(t, "Cancelled 3 tasks.\n", c.ok(t, "tasks", "cancel", "several", "--all", "--yes"))
}

func TestQueueLimitsAreOverriddenAndReset(t *testing.T) {
	t.Parallel()
	c := shared(t)
	q, err := workqueue.Open[int](c.node(t), "throttled", workqueue.Config{Concurrency: 4})
	require.NoError(t, err)
	_, err = q.Submit(t.Context(), 1, workqueue.Delay(time.Hour))
	require.NoError(t, err)
	c.fails(t, exitNotFound, "queues", "set", "throtled", "--concurrency=1")
	require.Contains(t, c.fails(t, exitUsage, "queues", "set", "throttled", "--rate=10/60"), "unit")
	c.ok(t, "queues", "set", "throttled", "--concurrency=1")
	require.Regexp(t, `(?s)Concurrency +1 \(overridden\).*10 per 1m0s`, c.ok(t, "queues", "set", "throttled", "--rate=10/m"))
	require.Regexp(t, `(?s)Concurrency +4\n.*Rate +unlimited\n`, c.ok(t, "queues", "reset", "throttled"))
}
