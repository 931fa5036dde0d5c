package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestDurationsWithoutAUnitAreRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.New(t, 1).Node(0), leaveBudget(t, time.Minute)
		q := leaveQueue(t, n, "q", workqueue.Config{})
		open := func(cfg workqueue.Config) error { return errorOf(workqueue.Open[int](n, "other", cfg)) }
		for _, d := range []time.Duration{30, 86400} {
			_, _, retained := once.Do(ctx, n, "k", func(context.Context, lock.Token) (int, error) { return 0, nil }, once.Retain(d))
			for i, err := range []error{
				retained,
				open(workqueue.Config{Timeout: d}),
				open(workqueue.Config{Retention: d}),
				open(workqueue.Config{DeadRetention: d}),
				open(workqueue.Config{Rate: workqueue.Rate{Starts: 1, Per: d}}),
				q.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{Drain: d}),
				errorOf(q.Submit(ctx, "", workqueue.Timeout(d))),
				errorOf(q.Submit(ctx, "", workqueue.ExpireAfter(d))),
				errorOf(q.Submit(ctx, "", workqueue.Unique("k", d))),
				errorOf(q.Reserve(ctx, d)),
				errorOf(q.Purge(ctx, workqueue.Filter{Older: d})),
				errorOf(n.KV("").Put(ctx, "k", nil, kv.TTL(d))),
				errorOf(n.KV("").Put(ctx, "k", nil, kv.Retain(d))),
				errorOf(n.Mutex("m").Lock(ctx, lock.WithMaxHold(d))),
				errorOf(n.Mutex("m").Lock(ctx, lock.WithLockDelay(d))),
				n.Mutex("m").Revoke(ctx, d, ""),
				errorOf(n.Limiter("l", limit.Limit{Rate: 10, Per: d}).Allow(ctx, "k", 1)),
				errorOf(n.Session(ctx, time.Minute, session.WithHealth(d, context.Cause))),
			} {
				require.ErrorIs(t, err, consensus.ErrInvalid, "call %d with %v", i, d)
			}
		}
		require.NoError(t, errorOf(q.Submit(ctx, "", workqueue.Delay(30), workqueue.ExpireAfter(400*time.Microsecond))))
		require.NoError(t, open(workqueue.Config{Retention: time.Nanosecond}))
	})
}
