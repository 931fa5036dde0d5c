package nodetest_test

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

var errReceiverDown = errors.New("the receiver is down")

func TestAPauseKeepsTheOrderOfItsKeyBeforeFinalizing(t *testing.T) {
	t.Parallel()
	for _, failure := range []error{errReceiverDown, workqueue.Dead(errReceiverDown)} {
		synctest.Test(t, func(t *testing.T) {
			n := nodetest.New(t, 1, manually).Node(0)
			var successors atomic.Int32
			q := handle(t, n, workqueue.Config{MaxAttempts: 1}, workqueue.Workers{N: 2}, func(_ context.Context, task *workqueue.Task[string]) error {
				if task.Payload != "t0" {
					successors.Add(1)
					return nil
				}
				task.PauseKey(math.MaxInt64)
				return failure
			})
			submit(t, q, 2, workqueue.FairKey("a"), workqueue.OrderKey("a"))

			time.Sleep(150 * time.Second)
			require.Zero(t, successors.Load())

			require.NoError(t, n.Admin().Finalize(t.Context()))
			time.Sleep(time.Minute)
			stats := statsOfKey(t, q, "a")
			require.Equal(t, []int{1, 1}, []int{stats.Dead, stats.Unstarted})
			require.NotZero(t, stats.PausedUntil)
			require.Zero(t, successors.Load())
		})
	}
}

func TestOtherTasksEndAsUsualBeforeFinalizing(t *testing.T) {
	t.Parallel()
	fair, ordered := workqueue.FairKey("a"), workqueue.OrderKey("a")
	for name, c := range map[string]struct {
		opts    []workqueue.TaskOption
		pause   time.Duration
		failure error
		state   string
	}{
		"no pause":     {[]workqueue.TaskOption{fair, ordered}, 0, errReceiverDown, "dead"},
		"finite pause": {[]workqueue.TaskOption{fair, ordered}, time.Hour, errReceiverDown, "dead"},
		"no order key": {[]workqueue.TaskOption{fair}, math.MaxInt64, errReceiverDown, "dead"},
		"no fair key":  {[]workqueue.TaskOption{ordered}, math.MaxInt64, errReceiverDown, "dead"},
		"discarded":    {[]workqueue.TaskOption{fair, ordered}, math.MaxInt64, workqueue.Discard(errReceiverDown), "discarded"},
		"success":      {[]workqueue.TaskOption{fair, ordered}, math.MaxInt64, nil, "done"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := nodetest.New(t, 1, manually).Node(0)
			q := handle(t, n, workqueue.Config{MaxAttempts: 1}, workqueue.Workers{N: 2}, func(_ context.Context, task *workqueue.Task[string]) error {
				task.PauseKey(c.pause)
				return c.failure
			})
			id := submit(t, q, 1, c.opts...)[0]

			time.Sleep(time.Second)
			info, err := q.Info(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, c.state, info.State, name)
		})
	}
}
