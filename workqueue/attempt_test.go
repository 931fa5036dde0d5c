package workqueue

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestMiddlewareWrapsEveryAttempt(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		var mu sync.Mutex
		var saw []string
		note := func(format string, args ...any) {
			mu.Lock()
			defer mu.Unlock()
			saw = append(saw, fmt.Sprintf(format, args...))
		}
		named := func(name string) Middleware {
			return func(next Run) Run {
				return func(ctx context.Context, info TaskInfo) error {
					var p load
					require.NoError(t, info.Payload(&p))
					note("%s before %s %d %s", name, info.Queue, info.Attempts, info.State)
					err := next(ctx, info)
					note("%s after %v", name, err)
					if p.N == 7 {
						panic("in the middle")
					}
					return err
				}
			}
		}
		soft := func(next Run) Run { // what the outer one sees is what counts
			return func(ctx context.Context, info TaskInfo) error {
				if err := next(ctx, info); err != nil {
					return Discard(err)
				}
				return nil
			}
		}
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode, MaxAttempts: 1})
		require.NoError(t, err)
		handler := func(_ context.Context, task *Task[load]) error { note("run"); return errors.New("no") }
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w.work.Go(func() {
			_ = q.Handle(ctx, handler, Workers{N: 1, Use: []Middleware{named("outer"), soft, named("inner")}})
		})
		id, err := q.Submit(t.Context(), load{1})
		require.NoError(t, err)
		r, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, "discarded", r.State)
		require.Equal(t, []string{"outer before jobs 1 running", "inner before jobs 1 running", "run", "inner after no", "outer after no"}, saw)
		id, err = q.Submit(t.Context(), load{7})
		require.NoError(t, err)
		r, err = q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, "dead", r.State)
		require.Contains(t, r.Err, "in the middle")
		for _, use := range [][]Middleware{{nil}, {func(Run) Run { return nil }}} {
			var bad *InvalidError
			require.ErrorAs(t, q.Handle(t.Context(), handler, Workers{Use: use}), &bad)
			require.Equal(t, "Workers.Use[0]", bad.What)
		}
		other, err := Open[load](nodes[0], "other", Config{Mode: mode, MaxAttempts: 1})
		require.NoError(t, err)
		w.work.Go(func() {
			_ = other.Handle(ctx, handler, Workers{N: 1, Use: []Middleware{func(next Run) Run {
				return func(ctx context.Context, _ TaskInfo) error { return next(ctx, TaskInfo{}) }
			}}})
		})
		id, err = other.Submit(t.Context(), load{1})
		require.NoError(t, err)
		r, err = other.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, errOtherTask.Error(), r.Err)
	})
}

// reader is a handler that reads lines and sets a checkpoint after each.
func reader(lines int, line time.Duration, began func(from int)) Handler[load] {
	return func(ctx context.Context, t *Task[load]) error {
		at := 0
		if _, err := t.Resume(&at); err != nil {
			return err
		}
		began(at)
		for ; at < lines; at++ {
			select {
			case <-time.After(line):
			case <-ctx.Done():
				return context.Cause(ctx)
			}
			if err := t.Checkpoint(at + 1); err != nil {
				return err
			}
		}
		return t.SetResult(at)
	}
}

// Seen to fail: without the save in Checkpoint the second attempt begins at 0.
func TestTheNextAttemptGoesOnWhereADeadNodeWas(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		var mu sync.Mutex
		from := map[string]int{}
		h := func(n string) Handler[load] {
			return reader(5000, time.Millisecond, func(at int) {
				mu.Lock()
				defer mu.Unlock()
				from[n] = at
			})
		}
		cfg := Config{Lease: 3 * time.Second}
		_, stop := serve(t, nodes[:1], cfg, 1, h)
		defer stop()
		q, err := Open[load](nodes[1], "jobs", cfg)
		require.NoError(t, err)
		id, err := q.Submit(t.Context(), load{})
		require.NoError(t, err)
		pass(3 * time.Second)
		require.Less(t, w.commands(command.OpFinish), 35, "a commit for ten a second, not for each")
		nodes[0].kill()
		_, stop2 := serve(t, nodes[1:], cfg, 1, h)
		defer stop2()
		r, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, 2, r.Attempts)
		lines := 0
		require.NoError(t, r.Into(&lines))
		require.Equal(t, 5000, lines)
		require.Greater(t, from["n1"], 2000)
		require.Less(t, from["n1"], 3000)
	})
}

func TestQU04_AHandlerThatIgnoresItsEndIsGivenUp(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		release := make(chan struct{})
		var saw journal
		cfg := Config{Timeout: 5 * time.Second, Lease: 3 * time.Second, Backoff: func(int, error) time.Duration { return 0 }}
		qs, stop := serve(t, nodes, cfg, 1, func(n string) Handler[load] {
			return func(ctx context.Context, task *Task[load]) error {
				_ = saw.handler(n, nil)(ctx, task)
				if task.Payload.N == 1 && task.Attempt == 1 {
					<-release
					return task.SetResult("from beyond")
				}
				return task.SetResult(n)
			}
		})
		defer stop()
		id, err := qs[0].Submit(t.Context(), load{1})
		require.NoError(t, err)
		began := time.Now()
		r, err := qs[0].Wait(t.Context(), id)
		require.NoError(t, err)
		require.Less(t, time.Since(began), 9*time.Second)
		require.Equal(t, 2, r.Attempts)
		require.NotContains(t, string(r.Value), "beyond")
		for i := range 10 { // the stuck one takes no others
			id, err := qs[0].Submit(t.Context(), load{10 + i})
			require.NoError(t, err)
			began := time.Now()
			_, err = qs[0].Wait(t.Context(), id)
			require.NoError(t, err)
			require.Less(t, time.Since(began), 50*time.Millisecond)
		}
		close(release)
		pass(time.Second)
		again, err := qs[1].Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, r, again, "what it says in the end changes nothing")
		s, err := qs[0].Stats(t.Context())
		require.NoError(t, err)
		require.Len(t, s.Nodes, 2, "its worker takes tasks again")
	})
}

func TestADeadlineEndsAlsoATaskThatIsDelayed(t *testing.T) {
	testsize.Medium(t)
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		qs, stop := serve(t, nodes, Config{Mode: mode}, 1, func(string) Handler[load] {
			return func(context.Context, *Task[load]) error { return RetryAfter(time.Hour, errors.New("later")) }
		})
		defer stop()
		for attempts, opts := range [][]TaskOption{{Delay(time.Hour)}, nil} {
			began := time.Now()
			id, err := qs[0].Submit(t.Context(), load{}, append(opts, Deadline(began.Add(time.Minute)))...)
			require.NoError(t, err)
			r, err := qs[0].Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, []any{"dead", "deadline", attempts}, []any{r.State, r.Err, r.Attempts})
			require.WithinDuration(t, began.Add(time.Minute), time.Now(), time.Second)
		}
	})
}

// Seen to fail: with a small wish that waits while a task is here which an idle worker is about to
// take.
func TestNoTaskWaitsForLongOnesBesideAnIdleWorker(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		runs := newRuns()
		qs, stop := serve(t, nodes, Config{Mode: mode}, 8, func(n string) Handler[load] {
			return func(ctx context.Context, task *Task[load]) error {
				return runs.handler(n, time.Duration(task.Payload.N)*time.Second)(ctx, task)
			}
		})
		defer stop()
		pass(time.Second)
		for _, seconds := range []int{60, 60, 60, 60, 60, 1, 60, 60, 60} {
			_, err := qs[0].Submit(t.Context(), load{seconds})
			require.NoError(t, err)
			pass(2 * time.Second)
		}
		require.Equal(t, 8, runs.runningOn("n0"))
	})
}
