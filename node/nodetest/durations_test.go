package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestADurationWithoutAUnitIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		ctx, q := t.Context(), leaveQueue(t, n, "jobs", workqueue.Config{})
		open := func(name string, d time.Duration, cfg workqueue.Config) error {
			return errorOf(workqueue.Open[string](n, name+d.String(), cfg))
		}
		for setting, use := range map[string]func(time.Duration) error{
			"Config.Timeout":       func(d time.Duration) error { return open("a", d, workqueue.Config{Timeout: d}) },
			"Config.Retention":     func(d time.Duration) error { return open("b", d, workqueue.Config{Retention: d}) },
			"Config.DeadRetention": func(d time.Duration) error { return open("c", d, workqueue.Config{DeadRetention: d}) },
			"workqueue.Timeout":    func(d time.Duration) error { return errorOf(q.Submit(ctx, "", workqueue.Timeout(d))) },
			"ExpireAfter":          func(d time.Duration) error { return errorOf(q.Submit(ctx, "", workqueue.ExpireAfter(d))) },
			"Unique":               func(d time.Duration) error { return errorOf(q.Submit(ctx, "", workqueue.Unique(d.String(), d))) },
			"kv.TTL":               func(d time.Duration) error { return errorOf(n.KV("").Put(ctx, "k", nil, kv.TTL(d))) },
			"Limit.Per": func(d time.Duration) error {
				return errorOf(n.Limiter(d.String(), limit.Limit{Rate: 1, Per: d}).Allow(ctx, "k", 1))
			},
			"WithLockDelay": func(d time.Duration) error { return errorOf(n.Mutex(d.String()).Lock(ctx, lock.WithLockDelay(d))) },
			"once.Retain": func(d time.Duration) error {
				_, _, err := once.Do(ctx, n, d.String(), func(context.Context, lock.Token) (bool, error) { return true, nil }, once.Retain(d))
				return err
			},
		} {
			assert.NoError(t, use(time.Millisecond), setting)
			for _, bare := range []time.Duration{2, 30, 1000, 3600, 86400} {
				assert.ErrorIs(t, use(bare), consensus.ErrInvalid, setting)
			}
		}
	})
}
