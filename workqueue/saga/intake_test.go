package saga_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// approvals is a saga whose runs store an invoice and then wait for a signal.
type approvals struct {
	invoiceBytes      int
	invoiced, shipped atomic.Int64
}

func (a *approvals) open(t *testing.T, n *node.Node) *saga.Saga[string] {
	s, err := saga.Open(n, "orders", saga.Config{Retain: time.Second},
		saga.Step[string]{Name: "invoice", Attempts: 1, Do: func(_ context.Context, _ saga.Call, state *string) error {
			a.invoiced.Add(1)
			time.Sleep(10 * time.Millisecond) // so that the calls of several workers overlap
			*state = strings.Repeat("i", a.invoiceBytes)
			return nil
		}},
		saga.Step[string]{Name: "approve", Signal: saga.SignalRequired},
		saga.Step[string]{Name: "ship", Final: true, Do: func(context.Context, saga.Call, *string) error {
			a.shipped.Add(1)
			return nil
		}})
	require.NoError(t, err)
	return s
}

// longQueue is a number of runs that the cluster counts as a backlog.
const longQueue = 200

// longID is long, so that few runs make a long queue.
func longID(i int) string { return fmt.Sprintf("%0200d", i) }

func startRuns(t *testing.T, s *saga.Saga[string], runs int) {
	for i := range runs {
		require.NoError(t, s.Start(t.Context(), longID(i), ""))
	}
}

// fillMemory submits tasks with the headroom of ctx until the lowest limit on memory refuses them.
func fillMemory(ctx context.Context, t *testing.T, n *node.Node) {
	require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 64<<20))
	q, err := workqueue.Open[[]byte](n, "filler", workqueue.Config{})
	require.NoError(t, err)

	for size := 1 << 19; size > 0; {
		if _, err := q.Submit(ctx, make([]byte, size)); err != nil {
			require.ErrorContains(t, err, "memory_bytes")
			size /= 2
		}
	}
}

func awaitDrained(t *testing.T, s *saga.Saga[string]) {
	for began := time.Now(); len(unfinished(t, s)) > 0; time.Sleep(5 * time.Second) {
		require.Less(t, time.Since(began), 2*time.Minute)
	}
}

// workersWithAPrefixRole makes n0 the only voter, and limits the other nodes to the saga's name.
var workersWithAPrefixRole = nodetest.Configure(func(i int, c *node.Config) {
	c.Authorize = node.Policy{{Nodes: []string{"n0"}, Vote: true}, {Nodes: []string{"n1", "n2"}, Write: []string{"orders"}}}
	c.Expect, c.Join = 0, c.Join[:1]
	if i == 0 {
		c.Expect = 1
	}
})

func TestABacklogOfWaitingRunsTakesSignalsAndAbortsAndDrains(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, c, a := t.Context(), nodetest.New(t, 3, workersWithAPrefixRole), approvals{invoiceBytes: 32_000}
		s := a.open(t, c.Node(0))
		startRuns(t, s, longQueue)
		fillMemory(ctx, t, c.Node(0))
		handle(t, a.open(t, c.Node(1)), 4)
		handle(t, a.open(t, c.Node(2)), 4)
		time.Sleep(5 * time.Second)
		require.Less(t, a.invoiced.Load(), int64(longQueue))

		for i := range longQueue {
			if i < 10 {
				require.NoError(t, s.Abort(ctx, longID(i), "cancelled"))
			} else {
				require.NoError(t, s.Signal(ctx, longID(i), "approve", "ticket 4711"))
			}
			time.Sleep(30 * time.Millisecond)
		}

		awaitDrained(t, s)
		require.EqualValues(t, longQueue, a.invoiced.Load())
		require.EqualValues(t, longQueue-10, a.shipped.Load())
	})
}

func TestHeldRunsSurviveRestartsKeepTheirDeadlinesAndContinue(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, n *node.Node) {
		ctx, a := t.Context(), approvals{invoiceBytes: 8000}
		s, deadline := a.open(t, n), time.Now().Add(8*time.Second)
		startRuns(t, s, longQueue)
		require.NoError(t, s.StartWith(ctx, "urgent", "", saga.Deadline(deadline)))
		time.Sleep(time.Second)
		fillMemory(callctx.WithWorkHeadroom(ctx), t, n)
		_, err := n.KV("").Put(callctx.WithWorkHeadroom(ctx), "beyond the backlog", make([]byte, 100_000))
		require.NoError(t, err)

		stop := func() {}
		for starts := 1; starts <= 3; starts++ {
			stop()
			stop = handle(t, a.open(t, n), 16)
			time.Sleep(2 * time.Second)
			require.EqualValues(t, starts, a.invoiced.Load(), "each new handle admits one run")
		}

		require.Equal(t, saga.Undone, wait(t, s, "urgent").Status)
		require.WithinDuration(t, deadline, time.Now(), 100*time.Millisecond)

		last := longID(longQueue - 1)
		require.NoError(t, s.Signal(ctx, last, "approve", ""))
		require.Equal(t, saga.Done, wait(t, s, last).Status)

		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 1<<30))
		time.Sleep(10 * time.Second)
		require.EqualValues(t, longQueue, a.invoiced.Load())
	})
}

func TestRunsWhoseStepsCauseTheirSignalsAdvanceInAFullCluster(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, n *node.Node) {
		ctx, a := callctx.WithWorkHeadroom(t.Context()), approvals{invoiceBytes: 8000}
		s := a.open(t, n)
		startRuns(t, s, longQueue)
		fillMemory(ctx, t, n)
		_, err := n.KV("").Put(ctx, "beyond the backlog", make([]byte, 100_000))
		require.NoError(t, err)

		handle(t, s, 4)
		for began := time.Now(); a.shipped.Load() < 3; time.Sleep(time.Second) {
			require.Less(t, time.Since(began), time.Minute)
			for _, run := range unfinished(t, s) {
				if run.Step == "approve" {
					require.NoError(t, s.Signal(ctx, run.ID, "approve", ""))
				}
			}
		}
	})
}

func TestTheCheckForMemoryLeavesNoTraceAndIgnoresOtherLimits(t *testing.T) {
	t.Parallel()
	var submits atomic.Int64
	counting := nodetest.Configure(func(_ int, c *node.Config) {
		c.Hooks = []observe.Hooks{{Submit: func(ctx context.Context, _ observe.Task) (context.Context, func(string, error)) {
			submits.Add(1)
			return ctx, func(string, error) {}
		}}}
	})

	synctest.Test(t, func(t *testing.T) {
		const runs = 6
		ctx, c, a := t.Context(), nodetest.New(t, 2, counting), approvals{invoiceBytes: 40_000}
		s := a.open(t, c.Node(0))
		startRuns(t, s, runs)
		require.NoError(t, saga.ProbeMemory(ctx, s))

		q, err := workqueue.Open[string](c.Node(1), saga.Prefix+"orders", workqueue.Config{MaxReady: 1})
		require.NoError(t, err)
		_, err = q.Submit(ctx, "")
		require.ErrorIs(t, err, workqueue.ErrFull)
		require.NoError(t, saga.ProbeMemory(ctx, s))
		handle(t, s, 1)
		time.Sleep(400 * time.Millisecond)

		stats, err := q.Stats(ctx)
		require.NoError(t, err)
		require.Equal(t, runs, stats.Ready+stats.Running+stats.Scheduled+stats.Done+stats.Dead)
		require.EqualValues(t, runs, a.invoiced.Load())
		require.EqualValues(t, runs+1, submits.Load())
	})
}

func TestRunsThatWaitAfterAnOverdraftHoldNoWorkerAndTakeNoMore(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, n *node.Node) {
		const runs = 10
		a := approvals{invoiceBytes: 50_000}
		s := a.open(t, n)
		startRuns(t, s, runs)
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitKeyBytes, 8<<10))
		useHeadroom(t, n)

		handle(t, s, 1)
		time.Sleep(30 * time.Second)
		require.EqualValues(t, 4, a.invoiced.Load(), "three invoices use up the overdraft, and the fourth waits to be saved")

		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitKeyBytes, 1<<30))
		time.Sleep(5 * time.Second)
		require.EqualValues(t, runs, a.invoiced.Load())
	})
}

func TestAFloodOfSignalsLeavesOperatorsTheirRoom(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, n *node.Node) {
		const runs = 100
		ctx, s := t.Context(), new(approvals).open(t, n)
		startRuns(t, s, runs)
		stop := handle(t, s, 16)
		time.Sleep(time.Second)
		stop()
		fillMemory(ctx, t, n)
		useHeadroom(t, n)

		var err error
		for i := range runs {
			err = s.Signal(ctx, longID(i), "approve", strings.Repeat("s", saga.MaxSignal))
		}
		require.ErrorIs(t, err, consensus.ErrOverloaded)

		for i := range runs {
			require.NoError(t, saga.Inspect(n).Abort(ctx, "orders", longID(i), strings.Repeat("why", 100)))
		}
	})
}

func TestRunsWithAShortUntilAreNotHeldBack(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, n *node.Node) {
		var called atomic.Int64
		call := func(context.Context, saga.Call, *string) error {
			called.Add(1)
			time.Sleep(time.Second)
			return nil
		}
		s, err := saga.Open(n, "orders", saga.Config{},
			saga.Step[string]{Name: "invoice", Do: call},
			saga.Step[string]{Name: "ship", Do: call, Until: func(string) time.Time { return time.Now().Add(time.Second) }})
		require.NoError(t, err)
		startRuns(t, s, longQueue)

		work := callctx.WithWorkHeadroom(t.Context())
		fillMemory(work, t, n)
		_, err = n.KV("").Put(work, "beyond the backlog", make([]byte, 100_000))
		require.NoError(t, err)

		handle(t, s, 16)
		time.Sleep(900 * time.Millisecond)
		require.EqualValues(t, 16, called.Load())
	})
}
