package workqueue

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// Who looks whether Err is empty took these for done.
func TestWhatHasNotSucceededHasAnErr(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		id, err := q.Submit(t.Context(), load{0})
		require.NoError(t, err)
		require.NoError(t, q.Cancel(t.Context(), id, ""))
		r, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, "cancelled", r.Err)

		_, stop := serve(t, nodes, Config{Mode: mode}, 1, func(string) Handler[load] {
			return func(context.Context, *Task[load]) error { return Dead(errors.New("")) }
		})
		defer stop()
		id, err = q.Submit(t.Context(), load{1})
		require.NoError(t, err)
		r, err = q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, "dead", r.Err)
	})
}

func TestASnoozeKeepsTheErrorOfTheAttemptBefore(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		qs, stop := serve(t, nodes, Config{}, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				if task.Attempt == 1 {
					return RetryAfter(0, errors.New("no disk"))
				}
				return Snooze(time.Hour)
			}
		})
		defer stop()
		_, err := qs[0].Submit(t.Context(), load{})
		require.NoError(t, err)
		pass(time.Minute)
		for info, err := range qs[0].List(t.Context(), Filter{}) {
			require.NoError(t, err)
			require.Equal(t, "no disk", info.Err)
		}
	})
}

func TestARedrivenTaskGoesOnWhereItDied(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		qs, stop := serve(t, nodes, Config{MaxAttempts: 1}, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				var line int
				if there, err := task.Resume(&line); there {
					return errors.Join(err, task.SetResult(line))
				}
				return errors.Join(task.Checkpoint(7), errors.New("no disk"))
			}
		})
		defer stop()
		id, err := qs[0].Submit(t.Context(), load{})
		require.NoError(t, err)
		r, err := qs[0].Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, "dead", r.State)
		n, err := qs[0].Redrive(t.Context(), Filter{})
		require.NoError(t, err)
		require.Equal(t, 1, n)
		r, err = qs[0].Wait(t.Context(), id)
		require.NoError(t, err)
		var line int
		require.NoError(t, r.Into(&line))
		require.Equal(t, 7, line)
	})
}

// It was waited for until ctx ended: a queue hears of the ends of its own tasks only.
func TestATaskOfAnotherQueueIsNotFound(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		other, err := Open[load](nodes[0], "others", Config{})
		require.NoError(t, err)
		id, err := q.Submit(t.Context(), load{})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err = other.Wait(ctx, id)
		require.ErrorIs(t, err, ErrNotFound)
	})
}

func TestARateIsNeverExceeded(t *testing.T) {
	for _, starts := range []int{1, 3, 7, 600_000, 999_999, 1_000_000} {
		r := rateWithDefaults(Rate{Starts: starts})
		require.GreaterOrEqual(t, interval(r)*time.Duration(starts), r.Per, starts)
	}
}

func TestAHandleThatIsOverStartsNothing(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		submitAll(t, q, 100)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 1000 {
			require.NoError(t, q.Handle(ctx, func(context.Context, *Task[load]) error {
				t.Error("it was started")
				return nil
			}, Workers{N: 4}))
		}
	})
}

type leaver struct{}

func (leaver) Error() string { runtime.Goexit(); return "" }

func TestAHandlerThatEndsItsGoroutineFailsAsOthersDo(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		var said logtest.Buffer
		nodes[0].env.Log = slog.New(slog.NewTextHandler(&said, nil))
		resumed := make(chan bool, 2)
		qs, stop := serve(t, nodes, Config{Mode: mode, MaxAttempts: 2}, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				var line int
				there, err := task.Resume(&line)
				resumed <- there
				if errors.Join(err, task.Checkpoint(7)) == nil && there {
					runtime.Goexit()
				}
				return leaver{}
			}
		})
		defer stop()
		id, err := qs[0].Submit(t.Context(), load{})
		require.NoError(t, err)
		r, err := qs[0].Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, []any{"dead", 2, executor.ErrGoexit.Error()}, []any{r.State, r.Attempts, r.Err})
		require.Equal(t, []bool{false, true}, []bool{<-resumed, <-resumed})
		require.Contains(t, said.String(), "a task is dead")
	})
}

func TestAResultIsItsCallersOwn(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		qs, stop := serve(t, nodes, Config{Mode: mode}, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				pass(time.Second)
				return task.SetResult("secret")
			}
		})
		defer stop()
		id := submitAll(t, qs[0], 1)[0]
		for range 3 {
			r, err := qs[0].Wait(t.Context(), id)
			require.NoError(t, err)
			require.Contains(t, string(r.Value), "secret")
			clear(r.Value)
		}
	})
}
