package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

type bytesTask = workqueue.Task[[]byte]

// reserveRig is one voter with the lowest memory_bytes, of which keys leave a few megabytes.
type reserveRig struct {
	*node.Node
	t   *testing.T
	log logtest.Buffer
}

func withReserveRig(t *testing.T, test func(t *testing.T, r *reserveRig)) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		r := &reserveRig{t: t}
		r.Node = nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&r.log, nil)) })).Node(0)
		for i := range 40 {
			_, err := r.KV("ballast/").Put(t.Context(), fmt.Sprint(i), make([]byte, 1<<20))
			require.NoError(t, err)
		}
		require.NoError(t, r.Admin().SetLimit(t.Context(), node.LimitMemoryBytes, 64<<20))
		test(t, r)
	})
}

// queue opens a queue, and submits empty tasks that may fail once.
func (r *reserveRig) queue(name string, tasks int) *workqueue.Queue[[]byte] {
	q, err := workqueue.Open[[]byte](r.Node, name, workqueue.Config{MaxAttempts: 2})
	require.NoError(r.t, err)
	_, err = q.SubmitSlice(r.t.Context(), make([][]byte, tasks))
	require.NoError(r.t, err)
	return q
}

func (r *reserveRig) run(f func(ctx context.Context) error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = f(r.t.Context()) // it ends with the test
	}()
	r.t.Cleanup(func() { <-done })
}

func (r *reserveRig) handle(q *workqueue.Queue[[]byte], h workqueue.Handler[[]byte]) {
	r.run(func(ctx context.Context) error { return q.Handle(ctx, h, workqueue.Workers{N: 4}) })
}

// fill calls add as a handler would, with ever smaller values, until the smallest is refused.
func (r *reserveRig) fill(add func(ctx context.Context, i int, value []byte) error) (n int) {
	for size := 30_000; size > 0; {
		err := add(callctx.WithWorkHeadroom(r.t.Context()), n, make([]byte, size))
		if errors.Is(err, consensus.ErrOverloaded) || errors.Is(err, workqueue.ErrFull) {
			size /= 2
			continue
		}
		require.NoError(r.t, err)
		n++
	}
	return n
}

func (r *reserveRig) useUpReserve() {
	r.fill(func(ctx context.Context, i int, value []byte) error {
		return onlyErr(r.KV("").Put(ctx, fmt.Sprint(i), value))
	})
}

func (r *reserveRig) awaitSucceeded(q *workqueue.Queue[[]byte], want int, what string) {
	r.t.Helper()
	require.Eventually(r.t, func() bool {
		s, err := q.Stats(r.t.Context())
		return err == nil && s.Succeeded == want
	}, 10*time.Minute, time.Second, what)
}

func onlyErr[T any](_ T, err error) error { return err }

// writes returns the ways in which a handler stores something under a new name.
func (r *reserveRig) writes() map[string]func(ctx context.Context, name string) error {
	next := r.queue("next", 0)
	r.handle(next, func(context.Context, *bytesTask) error { return nil })
	return map[string]func(context.Context, string) error{
		"key": func(ctx context.Context, name string) error {
			return onlyErr(r.KV("").Put(ctx, name, make([]byte, 500)))
		},
		"counter": func(ctx context.Context, name string) error {
			return onlyErr(r.Counter(fmt.Sprintf("%0200s", name)).Add(ctx, 1))
		},
		"submit": func(ctx context.Context, _ string) error { return onlyErr(next.Submit(ctx, nil)) },
		"slice":  func(ctx context.Context, _ string) error { return onlyErr(next.SubmitSlice(ctx, make([][]byte, 3))) },
		"group": func(ctx context.Context, _ string) error {
			g, err := next.OpenGroup(ctx, nil)
			if err != nil {
				return err
			}
			return next.CloseGroup(ctx, g.ID)
		},
		"txn": func(ctx context.Context, _ string) error {
			return onlyErr(r.KV("").Txn(ctx, func(tx *kv.Tx) error { return onlyErr(next.Submit(ctx, nil, workqueue.InTx(tx))) }))
		},
		"once": func(ctx context.Context, name string) error {
			_, _, err := once.Do(ctx, r.Node, name, func(context.Context, lock.Token) (string, error) { return "sent", nil })
			return err
		},
	}
}

func TestAFanOutThatHasFilledTheMemoryDrainsWhateverItsTasksWrite(t *testing.T) {
	testsize.Large(t)
	withReserveRig(t, func(_ *testing.T, r *reserveRig) {
		for name, write := range r.writes() {
			q := r.queue(name, 0)
			tasks := r.fill(func(ctx context.Context, _ int, payload []byte) error { return onlyErr(q.Submit(ctx, payload)) })
			r.handle(q, func(ctx context.Context, task *bytesTask) error { return write(ctx, string(task.ID)) })
			r.awaitSucceeded(q, tasks, name)
		}
	})
}

func TestDeferredTasksHoldBackOnlyOtherDeferredTasks(t *testing.T) {
	testsize.Large(t)
	withReserveRig(t, func(t *testing.T, r *reserveRig) {
		render, mail := r.queue("render", 0), r.queue("mail", 0)
		reminder, err := mail.Submit(t.Context(), make([]byte, 100_000), workqueue.Delay(24*time.Hour))
		require.NoError(t, err)
		r.fill(func(ctx context.Context, _ int, payload []byte) error { return onlyErr(render.Submit(ctx, payload)) })

		work := callctx.WithWorkHeadroom(t.Context())
		require.NoError(t, onlyErr(mail.Submit(work, nil)))
		require.ErrorIs(t, onlyErr(mail.Submit(work, nil, workqueue.Delay(time.Hour))), workqueue.ErrFull)
		require.ErrorIs(t, onlyErr(mail.Submit(work, nil, workqueue.After(reminder))), workqueue.ErrFull)
		require.ErrorIs(t, onlyErr(mail.OpenGroup(work, nil)), workqueue.ErrFull)

		// A task that has snoozed is backlog, or a stage that is refused would take the whole reserve.
		r.handle(mail, func(context.Context, *bytesTask) error { return workqueue.Snooze(time.Hour) })
		require.NoError(t, onlyErr(mail.Submit(work, make([]byte, 100_000))))
		time.Sleep(time.Second)
		require.ErrorIs(t, onlyErr(mail.Submit(work, nil)), workqueue.ErrFull)
	})
}

func TestNoKindOfWriteOrWorkerPaysAnAttemptForAUsedUpReserve(t *testing.T) {
	withReserveRig(t, func(t *testing.T, r *reserveRig) {
		writes := r.writes()
		queues := map[string]*workqueue.Queue[[]byte]{"batch": r.queue("batch", 1), "reserve": r.queue("reserve", 1)}
		for name := range writes {
			queues[name] = r.queue(name, 1)
		}
		r.useUpReserve()

		for name, write := range writes {
			r.handle(queues[name], func(ctx context.Context, _ *bytesTask) error { return write(ctx, name) })
		}
		r.run(func(ctx context.Context) error {
			h := func(ctx context.Context, _ []*workqueue.BatchTask[[]byte]) error { return writes["key"](ctx, "batch") }
			return queues["batch"].HandleBatch(ctx, h, workqueue.Batch{Size: 2}, workqueue.Workers{N: 1})
		})
		for range 3 {
			task, err := queues["reserve"].Reserve(t.Context(), time.Minute)
			require.NoError(t, err)
			require.NoError(t, task.Nack(t.Context(), writes["key"](task.Context(), "reserve")))
			require.Equal(t, 1, task.Attempt)
		}
		r.handle(queues["reserve"], func(context.Context, *bytesTask) error { return nil })
		time.Sleep(time.Minute)

		require.NoError(t, r.Admin().SetLimit(t.Context(), node.LimitMemoryBytes, 128<<20))
		for name, q := range queues {
			r.awaitSucceeded(q, 1, name)
			require.Greater(t, metricOf(t, r.Node, fmt.Sprintf(`task_attempts_total{queue=%q,outcome="overloaded"}`, name)), 2.0, name)
		}
	})
}

func TestAFanOutLargerThanTheMemoryKeepsItsCursor(t *testing.T) {
	testsize.Large(t)
	withReserveRig(t, func(t *testing.T, r *reserveRig) {
		campaigns, mail := r.queue("campaigns", 1), r.queue("mail", 0)
		r.handle(mail, func(ctx context.Context, _ *bytesTask) error { return workFor(ctx, time.Second) })

		var submitted, refused atomic.Int64
		r.handle(campaigns, func(ctx context.Context, task *bytesTask) error {
			next := 0
			for _, _ = task.Resume(&next); next < 100; next++ {
				if _, err := mail.Submit(ctx, make([]byte, 100_000)); err != nil {
					refused.Add(1)
					return errors.Join(err, task.Checkpoint(next))
				}
				submitted.Add(1)
			}
			return nil
		})

		r.awaitSucceeded(campaigns, 1, "the fan-out")
		require.Positive(t, refused.Load())
		require.EqualValues(t, 100, submitted.Load())
		require.NotContains(t, diagnosed(t, r.Node), "checkpoints_refused")
	})
}

func TestARefusedCheckpointAndAnOmittedErrorAreShown(t *testing.T) {
	testsize.Large(t)
	withReserveRig(t, func(t *testing.T, r *reserveRig) {
		const tasks = 700
		q := r.queue("jobs", tasks)
		r.useUpReserve()
		r.handle(q, func(_ context.Context, task *bytesTask) error {
			return errors.Join(task.Checkpoint(make([]byte, 1000)), workqueue.RetryAfter(time.Hour, errors.New("timeout")))
		})
		time.Sleep(9 * time.Second)

		require.Equal(t, 1, r.log.Count("a checkpoint was refused"))
		require.Regexp(t, "a checkpoint was refused.* queue=jobs task=d[0-9a-f]+ limit=memory_bytes", r.log.String())
		require.GreaterOrEqual(t, metricOf(t, r.Node, `task_checkpoints_refused_total{queue="jobs"}`), float64(tasks))
		require.Regexp(t, `note checkpoints_refused: .*"jobs"`, diagnosed(t, r.Node))

		shown := map[string]int{}
		for info, err := range q.List(t.Context(), workqueue.Filter{}) {
			require.NoError(t, err)
			shown[info.Err]++
		}
		require.Equal(t, map[string]int{"timeout": 656, "the error was not stored, because the cluster was full (memory_bytes); see the worker's log": 44}, shown)
	})
}
