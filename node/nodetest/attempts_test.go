package nodetest_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func loggedNode(t *testing.T) (*node.Node, *logtest.Buffer) {
	log := new(logtest.Buffer)
	return nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(log, nil)) })).Node(0), log
}

func TestAttemptsAreCountedByOutcomeAndFailuresLoggedAtALimitedRate(t *testing.T) {
	t.Parallel()
	for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
		synctest.Test(t, func(t *testing.T) {
			n, log := loggedNode(t)
			refused := errors.New("smtp: connection refused")
			ends := map[string]error{"done": nil, "fails": refused, "snoozes": workqueue.Snooze(time.Hour), "discarded": workqueue.Discard(refused)}
			q := handle(t, n, workqueue.Config{Mode: mode, MaxAttempts: 3}, workqueue.Workers{N: 2}, func(ctx context.Context, task *workqueue.Task[string]) error {
				if task.Payload == "long" {
					return workFor(ctx, time.Hour)
				}
				return ends[task.Payload]
			})
			long, err := q.Submit(t.Context(), "long")
			require.NoError(t, err)
			for payload := range ends {
				for range 10 {
					require.NoError(t, errorOf(q.Submit(t.Context(), payload)))
				}
			}
			time.Sleep(time.Minute)
			require.InDelta(t, 60, n.Activity().Queues[0].OldestRunning.Seconds(), 1)
			require.NoError(t, q.Cancel(t.Context(), long, ""))
			time.Sleep(time.Second)
			a := n.Activity().Queues[0]
			require.Equal(t, node.AttemptCounts{Done: 10, Failed: 20, Dead: 10, Snoozed: 10, Discarded: 10, Interrupted: 1}, a.Attempts)
			require.Zero(t, a.OldestRunning)
			require.Equal(t, 1, log.Count("an attempt failed"))
			require.Regexp(t, "an attempt failed.*smtp: connection refused", log.String())
		})
	}
}

func TestAttemptsThatAHardLimitRefusesDoNotCount(t *testing.T) {
	t.Parallel()
	for _, limit := range []node.Limit{node.LimitKeys, node.LimitQueues} {
		synctest.Test(t, func(t *testing.T) {
			n, log := loggedNode(t)
			put(t, n, "first", "")
			require.NoError(t, n.Admin().SetLimit(t.Context(), limit, 1))
			next := leaveQueue(t, n, "next", workqueue.Config{})
			q := handle(t, n, workqueue.Config{MaxAttempts: 2}, workqueue.Workers{N: 1}, func(context.Context, *workqueue.Task[string]) (err error) {
				ctx := t.Context() // the handler's own has headroom for 1,000 more records
				for key := 'a'; key <= 'z' && err == nil; key++ {
					_, err = n.KV("").Put(ctx, string(key), nil)
				}
				return errors.Join(err, errorOf(next.Submit(ctx, "")))
			})
			id, err := q.Submit(t.Context(), "")
			require.NoError(t, err)
			time.Sleep(time.Minute)
			require.InDelta(t, 25, n.Activity().Queues[0].Attempts.Overloaded, 15)
			require.Regexp(t, "refused at a limit.*"+string(limit), log.String())
			require.NoError(t, n.Admin().SetLimit(t.Context(), limit, 100))
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, []any{"done", 1}, []any{r.State, r.Attempts})
		})
	}
}

func TestAHandlerThatHangsAfterLosingItsClaimIsReplaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		q := handle(t, c.Node(0), workqueue.Config{}, workqueue.Workers{N: 2}, func(_ context.Context, task *workqueue.Task[string]) error {
			if task.Attempt == 1 {
				<-t.Context().Done()
			}
			return nil
		})
		require.NoError(t, errorOf(q.Submit(t.Context(), ""))) // for the other worker
		id, err := q.Submit(t.Context(), "")
		require.NoError(t, err)
		time.Sleep(time.Second)
		c.Isolate(0)
		time.Sleep(15 * time.Second)
		c.Heal()
		r, err := q.Wait(leaveBudget(t, time.Minute), id)
		require.NoError(t, err)
		require.Equal(t, "done", r.State)
	})
}

func TestSagaStepsReportFailuresAndDoNotPayForAnOverload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, log := loggedNode(t)
		results := []error{consensus.ErrOverloaded, consensus.ErrOverloaded, errors.New("carrier is down"), nil}
		s, err := saga.Open(n, "orders", saga.Config{}, saga.Step[int]{Name: "ship", Final: true, Attempts: 2, Do: func(context.Context, saga.Call, *int) (err error) {
			err, results = results[0], results[1:]
			return err
		}})
		require.NoError(t, err)
		go func() { _ = s.Handle(t.Context(), workqueue.Workers{N: 1}) }()
		require.NoError(t, s.Start(t.Context(), "o1", 0))
		time.Sleep(10 * time.Second)
		require.Equal(t, node.AttemptCounts{Overloaded: 2, Failed: 1, Done: 1}, n.Activity().Queues[0].Attempts)
		require.Regexp(t, "an attempt failed.*o1.*ship.*carrier is down", log.String())
	})
}
