package workqueue

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
)

func infoOf[T any](t *testing.T, q *Queue[T], id TaskID) TaskInfo {
	t.Helper()
	info, err := q.Info(t.Context(), id)
	require.NoError(t, err)
	return info
}

func submitWith[T any](t *testing.T, q *Queue[T], payload T, opts ...TaskOption) TaskID {
	t.Helper()
	id, err := q.Submit(t.Context(), payload, opts...)
	require.NoError(t, err)
	return id
}

func TestATaskSaysWhyItIsNotRunning(t *testing.T) {
	for reason, c := range map[WaitReason]struct {
		cfg     Config
		workers int
		opts    func(first TaskID) []TaskOption
		want    string
	}{
		WaitOrderKey:       {Config{}, 2, func(TaskID) []TaskOption { return []TaskOption{OrderKey("o")} }, `order_key: key "o", tasks [FIRST]`},
		WaitDependency:     {Config{}, 2, func(id TaskID) []TaskOption { return []TaskOption{After(id)} }, "dependency: tasks [FIRST]"},
		WaitDelay:          {Config{}, 2, func(TaskID) []TaskOption { return []TaskOption{Delay(time.Hour)} }, "delay: until "},
		WaitAffinity:       {Config{}, 2, func(TaskID) []TaskOption { return []TaskOption{Affinity(map[string]string{"gpu": "a=1"}, true)} }, `affinity: labels ["gpu=a=1"]`},
		WaitKeyConcurrency: {Config{ConcurrencyPerKey: 1}, 2, func(TaskID) []TaskOption { return []TaskOption{FairKey("f")} }, `key_concurrency: key "f", limit 1`},
		WaitConcurrency:    {cfg: Config{Concurrency: 1}, workers: 2, want: "concurrency: limit 1"},
		WaitRate:           {cfg: Config{Rate: Rate{Starts: 1, Per: time.Hour}}, workers: 2, want: "rate: until "},
		WaitPaused:         {workers: 2, want: "paused"},
		WaitUndecodable:    {workers: 2, want: "undecodable"},
		WaitNoWorker:       {want: "no_worker"},
		WaitBusy:           {workers: 1, want: "busy"},
	} {
		t.Run(string(reason), func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
				q, err := Open[any](nodes[0], "jobs", c.cfg)
				require.NoError(t, err)
				if c.workers > 0 {
					handleAs[int](t, nodes[0], c.cfg, c.workers, time.Second/2)
				}
				first := submitWith[any](t, q, 1, OrderKey("o"), FairKey("f"))
				pass(100 * time.Millisecond)
				var payload any = 2
				var opts []TaskOption
				switch {
				case reason == WaitPaused:
					require.NoError(t, q.Pause(t.Context()))
				case reason == WaitUndecodable:
					payload = "text"
				case c.opts != nil:
					opts = c.opts(first)
				}
				id := submitWith(t, q, payload, opts...)
				pass(100 * time.Millisecond)
				waiting := infoOf(t, q, id).Waiting
				require.Equal(t, reason, waiting.Reason)
				require.Contains(t, strings.ReplaceAll(waiting.String(), "["+string(first)+"]", "[FIRST]"), c.want)
			})
		})
	}
}

func TestATaskShowsItsTimesErrorsAndProgress(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		qs, stop := serve(t, nodes, Config{}, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				if task.Attempt == 1 {
					_ = task.Checkpoint(7)
					pass(300 * time.Millisecond)
				}
				task.SetProgress(TaskProgress{Done: int64(task.Attempt), Total: 7, Note: "rows"})
				if task.Attempt == 7 {
					return nil
				}
				pass(time.Second)
				return RetryAfter(time.Hour, fmt.Errorf("failure %d", task.Attempt))
			}
		})
		defer stop()
		q, began := qs[0], time.Now()
		id := submitWith(t, q, load{})
		pass(time.Second)
		info := infoOf(t, q, id)
		require.Equal(t, TaskProgress{Done: 1, Total: 7, Note: "rows"}, info.Progress)
		require.WithinDuration(t, began, info.Started, 100*time.Millisecond)
		require.Zero(t, info.Finished)
		require.Zero(t, info.Waiting)

		pass(time.Second)
		info = infoOf(t, q, id)
		require.Equal(t, "retry", info.State)
		require.Equal(t, WaitRetry, info.Waiting.Reason)
		require.WithinDuration(t, began.Add(time.Hour), info.NextAttempt, 2*time.Second)
		submitWith(t, q, load{}, Delay(time.Hour))
		states := func(names ...string) (all []string) {
			for info, err := range q.List(t.Context(), Filter{States: names}) {
				require.NoError(t, err)
				all = append(all, info.State)
			}
			return all
		}
		require.Equal(t, []string{"retry"}, states("Retry"))
		require.Equal(t, []string{"scheduled", "scheduled"}, states("scheduled"))
		require.Equal(t, []string{"retry", "scheduled"}, states("scheduled", "retry"))

		for range 6 {
			require.NoError(t, q.RunNow(t.Context(), id))
			pass(1100 * time.Millisecond)
		}
		info = infoOf(t, q, id)
		require.Equal(t, []string{"done"}, states("succeeded", "failed"))
		require.EqualValues(t, 7, info.Progress.Done, "the last report travels with the end")
		require.WithinDuration(t, time.Now(), info.Finished, 2*time.Second)
		require.Zero(t, info.NextAttempt)
		require.Len(t, info.Failures, 5)
		last := info.Failures[4]
		require.Equal(t, Failure{Attempt: 6, At: last.At, Node: "n0", Err: "failure 6"}, last)
		require.WithinRange(t, last.At, info.Failures[3].At, info.Started)
	})
}

func TestProgressLeavesTheCheckpointOfALostTask(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		cfg := Config{Lease: time.Second}
		qs, stop := serve(t, nodes[:1], cfg, 1, func(string) Handler[load] {
			return func(ctx context.Context, task *Task[load]) error {
				_ = task.Checkpoint(7)
				pass(300 * time.Millisecond)
				task.SetProgress(TaskProgress{Done: 1})
				<-ctx.Done()
				return nil
			}
		})
		defer stop()
		submitWith(t, qs[0], load{})
		pass(time.Second)
		nodes[0].kill()
		q, err := Open[load](nodes[1], "jobs", cfg)
		require.NoError(t, err)
		r, err := q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		var at int
		_, err = r.Resume(&at)
		require.NoError(t, err)
		require.Equal(t, 7, at)
		require.Len(t, infoOf(t, q, r.ID).Failures, 1, "a loss is among the failures")
	})
}

func TestRunNowStartsADelayedOrRetryingTask(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		qs, stop := serve(t, nodes, Config{Mode: mode}, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				if task.Attempt == 1 {
					return RetryAfter(time.Hour, errors.New("later"))
				}
				return nil
			}
		})
		defer stop()
		q := qs[0]
		id := submitWith(t, q, load{}, Delay(time.Hour))
		for _, state := range []string{"scheduled", "retry"} {
			require.Equal(t, state, infoOf(t, q, id).State)
			require.NoError(t, q.RunNow(t.Context(), id))
			pass(time.Second)
		}
		require.Equal(t, "done", infoOf(t, q, id).State)
		require.ErrorIs(t, q.RunNow(t.Context(), id), ErrNotFound)
		other, err := Open[load](nodes[0], "other", Config{Mode: mode})
		require.NoError(t, err)
		foreign := submitWith(t, other, load{}, Delay(time.Hour))
		for _, id := range []TaskID{foreign, "", "nonsense"} {
			require.ErrorIs(t, q.RunNow(t.Context(), id), ErrNotFound)
			require.ErrorIs(t, second(q.Info(t.Context(), id)), ErrNotFound)
		}
	})
}

func TestKeysTakeTurnsWithinTheirCap(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		var mu sync.Mutex
		var running, peak int
		qs, stop := serve(t, nodes, Config{ConcurrencyPerKey: 3}, 2, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				count := func(n int) { mu.Lock(); running += n; peak = max(peak, running); mu.Unlock() }
				count(task.Payload.N)
				pass(100 * time.Millisecond)
				count(-task.Payload.N)
				return nil
			}
		})
		defer stop()
		for range 200 {
			submitWith(t, qs[0], load{1}, FairKey("big"))
		}
		requireDoneAtFirstAttempt(t, qs[0], 300*time.Millisecond, submitWith(t, qs[1], load{}, FairKey("small")))
		s := statsOf(t, qs[0])
		require.Equal(t, 3, s.Settings.ConcurrencyPerKey)
		require.Greater(t, s.Oldest, 100*time.Millisecond)
		mu.Lock()
		defer mu.Unlock()
		require.Equal(t, 3, peak)
	})
}

func TestAKeyThatIsUniqueUntilStartedIsFreeWhileItsTaskRuns(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, _ := handleAs[load](t, nodes[0], Config{}, 1, time.Second/2)
		debounce := []TaskOption{UniqueUntilStarted("k"), Delay(time.Second)}
		first := submitWith(t, q, load{}, debounce...)
		id, err := q.Submit(t.Context(), load{}, debounce...)
		require.ErrorIs(t, err, ErrDuplicate)
		require.Equal(t, first, id)
		pass(1200 * time.Millisecond)
		require.Equal(t, "running", infoOf(t, q, first).State)
		require.NotEqual(t, first, submitWith(t, q, load{}, debounce...))
	})
}

func TestNewOptionsAreRefusedWhereTheyWouldBeIgnored(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		for _, option := range []func(string) TaskOption{FairKey, UniqueUntilStarted} {
			require.ErrorIs(t, second(q.Submit(t.Context(), load{}, option(""))), consensus.ErrInvalid)
			_, err := q.Submit(t.Context(), load{}, option("k"))
			if mode == Volatile {
				require.ErrorIs(t, err, consensus.ErrInvalid)
			} else {
				require.NoError(t, err)
			}
		}
		require.ErrorIs(t, second(Open[load](nodes[0], "other", Config{Mode: mode, ConcurrencyPerKey: -1})), consensus.ErrInvalid)
	})
}
