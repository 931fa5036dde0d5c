package nodetest_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestASubmitterSetsItsSettingsAgainAfterAnotherNodeDeletedTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2)
		q, err := workqueue.Open[int](c.Node(0), "calls", workqueue.Config{MaxReady: 1})
		require.NoError(t, err)
		admin, err := workqueue.Open[int](c.Node(1), "calls", workqueue.Config{})
		require.NoError(t, err)
		for range 2 {
			_, err = q.Submit(t.Context(), 1)
			require.NoError(t, err)
			_, err = admin.Submit(t.Context(), 2)
			require.ErrorIs(t, err, workqueue.ErrFull)
			require.NoError(t, admin.Delete(t.Context(), workqueue.DeleteOptions{Force: true}))
			time.Sleep(time.Second)
		}
	})
}

func TestQueueSettingsFollowTheRunningProcesses(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log notes
		c := nodetest.New(t, 3, nodetest.Configure(func(i int, cfg *node.Config) {
			if i == 0 {
				cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			}
		}))
		open := func(i int, cfg workqueue.Config) *workqueue.Queue[int] {
			q, err := workqueue.Open[int](c.Node(i), "calls", cfg)
			require.NoError(t, err)
			return q
		}
		work := func(q *workqueue.Queue[int]) {
			go func() {
				_ = q.Handle(t.Context(), func(context.Context, *workqueue.Task[int]) error { return nil }, workqueue.Workers{N: 1})
			}()
		}
		rate := workqueue.Rate{Starts: 3, Per: time.Minute, Burst: 2}
		q := open(0, workqueue.Config{Concurrency: 2, Rate: rate})
		inForce := func(want workqueue.Settings) {
			t.Helper()
			var got workqueue.Settings
			for range 60 {
				time.Sleep(time.Second)
				s, err := q.Stats(t.Context())
				require.NoError(t, err)
				got = workqueue.Settings{MaxReady: s.Settings.MaxReady, Concurrency: s.Settings.Concurrency, Rate: s.Settings.Rate}
				if got == want {
					break
				}
			}
			require.Equal(t, want, got)
		}
		work(q)
		inForce(workqueue.Settings{MaxReady: 1_000_000, Concurrency: 2, Rate: rate})

		_, err := open(1, workqueue.Config{MaxReady: 50}).Submit(t.Context(), 1)
		require.NoError(t, err)
		inForce(workqueue.Settings{MaxReady: 50, Concurrency: 2, Rate: rate})

		work(open(2, workqueue.Config{MaxReady: 7, Concurrency: workqueue.Unlimited, Rate: workqueue.Rate{Starts: workqueue.Unlimited}}))
		inForce(workqueue.Settings{MaxReady: 7})

		require.NoError(t, c.Node(2).Leave(t.Context()))
		inForce(workqueue.Settings{MaxReady: 50, Concurrency: 2, Rate: rate})
		time.Sleep(time.Second)
		require.Regexp(t, `Concurrency from 2 to unlimited.* set_by=`+c.Node(2).Name(), log.String())
		require.Regexp(t, `Concurrency from unlimited to 2.* after_departure_of=`+c.Node(2).Name(), log.String())
	})
}
