package nodetest_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// Whichever of the two nodes submits, the task waits: the one with the durable queue says why, once.
func TestNodesThatOpenAQueueInTwoModesSaySo(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, submits := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			var log notes
			c := nodetest.New(t, 2, nodetest.Configure(func(i int, cfg *node.Config) {
				if i == 0 {
					cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
				}
			}))
			var queues []*workqueue.Queue[string]
			for i, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
				q, err := workqueue.Open[string](c.Node(i), "q", workqueue.Config{Mode: mode})
				require.NoError(t, err)
				queues = append(queues, q)
			}
			ctx, cancel := context.WithCancel(t.Context())
			served := make(chan error, 1)
			go func() {
				served <- queues[1-submits].Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{})
			}()
			_, err := queues[submits].Submit(ctx, "x")
			require.NoError(t, err)
			time.Sleep(time.Minute)
			require.Equal(t, 1, strings.Count(log.String(), "durable here and volatile on another node"), "%v", &log)
			cancel()
			<-served
		})
	}
}

// Clusters that were founded apart, with one secret, meet each other, and share nothing.
func TestClustersFoundedApartShareNoTasks(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log notes
		c := nodetest.New(t, 2, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Expect, cfg.Join, cfg.Logger = 1, cfg.Join[i:i+1], slog.New(slog.NewTextHandler(&log, nil))
		}))
		c.Crash(1)
		c.Reconfigure(1, func(cfg *node.Config) { cfg.Join = append(cfg.Join, c.Node(0).Addr()) })
		c.Restart(1)
		time.Sleep(time.Minute)
		require.Contains(t, log.String(), "belong to another cluster", "vacuous: they have not met")
		require.Len(t, slices.Collect(c.Node(0).Members()), 1)
		var ran atomic.Int32
		var queues []*workqueue.Queue[string]
		for i := range 2 {
			q, err := workqueue.Open[string](c.Node(i), "q", workqueue.Config{Mode: workqueue.Volatile})
			require.NoError(t, err)
			queues = append(queues, q)
		}
		ctx, cancel := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() {
			served <- queues[1].Handle(ctx, func(context.Context, *workqueue.Task[string]) error { ran.Add(1); return nil }, workqueue.Workers{})
		}()
		_, err := queues[0].Submit(ctx, "x")
		require.NoError(t, err)
		time.Sleep(time.Minute)
		require.Zero(t, ran.Load())
		cancel()
		<-served
	})
}

// Whoever has tasks that die, or that this version of a program cannot read, finds that in the log.
func TestTasksThatGoWrongAreInTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log notes
		c := nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) }))
		before, err := workqueue.Open[string](c.Node(0), "q", workqueue.Config{})
		require.NoError(t, err)
		_, err = before.Submit(t.Context(), "not a number")
		require.NoError(t, err)
		now, err := workqueue.Open[int](c.Node(0), "q", workqueue.Config{})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for n := range 100 {
			_, err = now.Submit(ctx, n)
			require.NoError(t, err)
		}
		_ = now.Handle(ctx, func(context.Context, *workqueue.Task[int]) error {
			return workqueue.Dead(errors.New("no such customer"))
		}, workqueue.Workers{N: 1})
		require.Contains(t, log.String(), "payload of a task is not what")
		require.Equal(t, 2, strings.Count(log.String(), "no such customer"), "%v", &log)
		require.Contains(t, log.String(), "others=98", "the second line counts the rest")
	})
}
