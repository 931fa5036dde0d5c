package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// lossyValue is refused, because a field would not arrive.
type lossyValue struct {
	ID       string
	Response []byte `json:"-"`
}

var (
	oversized  = make([]byte, 2<<20)
	errBounced = errors.New("bounced")
)

func openNumbers(t *testing.T, n *node.Node, cfg workqueue.Config) *workqueue.Queue[int] {
	q, err := workqueue.Open[int](n, "numbers", cfg)
	require.NoError(t, err)
	return q
}

func submitNumber(t *testing.T, q *workqueue.Queue[int], opts ...workqueue.TaskOption) workqueue.TaskID {
	id, err := q.Submit(t.Context(), 0, opts...)
	require.NoError(t, err)
	return id
}

func resultOfNumber(t *testing.T, q *workqueue.Queue[int], id workqueue.TaskID) workqueue.Result {
	r, err := q.Wait(t.Context(), id)
	require.NoError(t, err)
	return r
}

// dropCounter counts the log lines about dropped results.
type dropCounter struct{ atomic.Int32 }

func (c *dropCounter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "its result was dropped") {
		c.Add(1)
	}
	return len(line), nil
}

func TestIncurableErrorRepeatsNoWork(t *testing.T) {
	t.Parallel()
	type attempt struct {
		*workqueue.Task[int]
		submit func(any, ...workqueue.TaskOption) error
	}
	type test struct {
		end      func(attempt) error
		state    string
		attempts int
		dropped  bool
	}
	tests := map[string]test{
		"refused result": {func(a attempt) error { return a.SetResult(lossyValue{}) }, "dead", 1, false},
		"large result":   {func(a attempt) error { return a.SetResult(oversized) }, "dead", 1, false},
		"wrapped":        {func(a attempt) error { return errors.Join(fmt.Errorf("end: %w", a.SetResult(oversized))) }, "dead", 1, false},
		"ignored":        {func(a attempt) error { _ = a.SetResult(oversized); return nil }, "done", 1, true},
		"replaced": {func(a attempt) error {
			if a.SetResult(oversized) == nil {
				return errBounced
			}
			return a.SetResult("a reference")
		}, "done", 1, false},
		"joined with a failure": {func(a attempt) error { return errors.Join(errBounced, a.SetResult(oversized)) }, "dead", 1, false},
		"another error":         {func(a attempt) error { _ = a.SetResult(oversized); return errBounced }, "dead", 3, false},
		"refused checkpoint":    {func(a attempt) error { return a.Checkpoint(lossyValue{}) }, "dead", 1, false},
		"large checkpoint":      {func(a attempt) error { return fmt.Errorf("save: %w", a.Checkpoint(oversized)) }, "dead", 1, false},
		"refused payload":       {func(a attempt) error { return a.submit(lossyValue{}) }, "dead", 3, false},
		"invalid option":        {func(a attempt) error { return a.submit(1, workqueue.Priority(10)) }, "dead", 3, false},
		"retry on request":      {func(a attempt) error { return workqueue.RetryAfter(0, a.SetResult(oversized)) }, "dead", 3, false},
		"full queue":            {func(a attempt) error { _ = a.submit(1); return a.submit(2) }, "dead", 3, false},
	}

	for _, worker := range []string{"Handle", "volatile", "middleware", "HandleBatch", "SetOutcome", "Reserve"} {
		t.Run(worker, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var drops dropCounter
				n := nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) {
					c.Logger = slog.New(slog.NewTextHandler(&drops, nil))
				})).Node(0)
				others, err := workqueue.Open[any](n, "others", workqueue.Config{MaxReady: 1})
				require.NoError(t, err)
				submit := func(v any, opts ...workqueue.TaskOption) error {
					_, err := others.Submit(t.Context(), v, opts...)
					return err
				}
				cfg := workqueue.Config{MaxAttempts: 3}
				if worker == "volatile" {
					cfg.Mode = workqueue.Volatile
				}
				q := openNumbers(t, n, cfg)
				var current atomic.Pointer[test]
				go workAs(t.Context(), worker, q, func(task *workqueue.Task[int]) error { return current.Load().end(attempt{task, submit}) })

				for name, test := range tests {
					current.Store(&test)
					r := resultOfNumber(t, q, submitNumber(t, q))
					time.Sleep(11 * time.Second) // the log has one line in 10 s

					require.Equal(t, test.state, r.State, name)
					require.Equal(t, test.attempts, r.Attempts, name)
					require.Equal(t, test.dropped, drops.Swap(0) == 1, name)
					require.Equal(t, test.dropped, strings.Contains(fmt.Sprint(r.Into(new(string))), "result was dropped"), name)
				}
			})
		})
	}
}

// workAs runs end for each task, as the named kind of worker.
func workAs(ctx context.Context, worker string, q *workqueue.Queue[int], end func(*workqueue.Task[int]) error) {
	var w workqueue.Workers
	switch worker {
	case "Reserve":
		for {
			r, err := q.Reserve(ctx, time.Minute)
			if err != nil {
				return
			}
			if err := end(r.Task); err != nil {
				_ = r.Nack(ctx, err)
			} else {
				_ = r.Ack(ctx)
			}
		}
	case "HandleBatch", "SetOutcome":
		_ = q.HandleBatch(ctx, func(_ context.Context, tasks []*workqueue.BatchTask[int]) error {
			err := end(tasks[0].Task)
			if worker == "SetOutcome" {
				tasks[0].SetOutcome(err)
				return errBounced
			}
			return err
		}, workqueue.Batch{}, w)
		return
	case "middleware":
		w.Use = append(w.Use, func(next workqueue.Run) workqueue.Run {
			return func(ctx context.Context, t workqueue.TaskInfo) error {
				if err := next(ctx, t); err != nil {
					return errors.Join(errBounced, err)
				}
				return nil
			}
		})
	}
	_ = q.Handle(ctx, func(_ context.Context, t *workqueue.Task[int]) error { return end(t) }, w)
}

// The handler works through three tasks, and returns at the second.
func TestRefusalInBatchRepeatsNoWorkAndFinishesNoTask(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		refuse func(*workqueue.Task[int]) error
	}{
		"large result":     {func(t *workqueue.Task[int]) error { return t.SetResult(oversized) }},
		"refused type":     {func(t *workqueue.Task[int]) error { return t.SetResult(lossyValue{}) }},
		"large checkpoint": {func(t *workqueue.Task[int]) error { return t.Checkpoint(oversized) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := openNumbers(t, nodetest.Single(t), workqueue.Config{})
				ids, err := q.SubmitSlice(t.Context(), []int{0, 1, 2})
				require.NoError(t, err)
				var mu sync.Mutex
				var runs [3]int
				handler := func(_ context.Context, tasks []*workqueue.BatchTask[int]) error {
					mu.Lock()
					defer mu.Unlock()
					for _, task := range tasks {
						runs[task.Payload]++
						if task.Payload == 1 {
							return test.refuse(task.Task)
						}
						_ = task.SetResult("charged")
					}
					return nil
				}
				go func() { _ = q.HandleBatch(t.Context(), handler, workqueue.Batch{}, workqueue.Workers{}) }()

				var states strings.Builder
				for _, id := range ids {
					states.WriteString(resultOfNumber(t, q, id).State + " ")
				}
				mu.Lock()
				defer mu.Unlock()
				require.Equal(t, "dead dead dead ", states.String())
				require.Equal(t, [3]int{1, 1, 0}, runs)
			})
		})
	}
}

func TestRefusalNamesNoOtherTenant(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := openNumbers(t, nodetest.Single(t), workqueue.Config{MaxReady: 1})
		submitNumber(t, q, workqueue.FairKey("ada@example.com"))
		r, err := q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		require.NoError(t, r.Nack(t.Context(), workqueue.ErrDead))
		submitNumber(t, q, workqueue.FairKey("ada@example.com")) // the dead task does not count

		_, err = q.Submit(t.Context(), 0, workqueue.FairKey("bob"))
		require.ErrorIs(t, err, workqueue.ErrFull)
		require.NotContains(t, err.Error(), "ada@")
	})
}
