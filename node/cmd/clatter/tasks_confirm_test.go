package main

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

func TestAConfirmationCountsTheTasksThatChange(t *testing.T) {
	t.Parallel()
	c, ctx, name := shared(t), t.Context(), "counted/"+rand.Text()
	q, err := workqueue.Open[int](c.node(t), name, workqueue.Config{})
	require.NoError(t, err)
	changesOne := func(verb string, flags ...string) {
		t.Helper()
		args := append([]string{"tasks", verb, name}, flags...)
		assert.Contains(t, c.fails(t, exitUsage, args...), " 1 task ")
		assert.Contains(t, c.ok(t, append(args, "--yes")...), " 1 task.")
	}

	for _, key := range []string{"a", "b"} {
		_, err := q.Submit(ctx, 1, workqueue.Unique(key, 0))
		require.NoError(t, err)
		r, err := q.Reserve(ctx, time.Minute)
		require.NoError(t, err)
		require.NoError(t, r.Nack(ctx, workqueue.Dead(errors.New("gone"))))
	}
	changesOne("purge", "--key=a")

	_, err = q.Submit(ctx, 1, workqueue.Deadline(time.Now().Add(-time.Hour)))
	require.NoError(t, err)
	changesOne("redrive", "--all")

	for _, key := range []workqueue.TaskOption{workqueue.OrderKey("c"), workqueue.FairKey("c")} {
		_, err := q.Submit(ctx, 1, key)
		require.NoError(t, err)
	}
	changesOne("cancel", "--order-key=c")
}
