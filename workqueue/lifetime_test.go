package workqueue

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func openNamed(t *testing.T, n *node, name string, cfg Config) *Queue[load] {
	q, err := Open[load](n, name, cfg)
	require.NoError(t, err)
	return q
}

func submitOne(t *testing.T, q *Queue[load], opts ...TaskOption) TaskID {
	id, err := q.Submit(t.Context(), load{}, opts...)
	require.NoError(t, err)
	return id
}

func statsNow(t *testing.T, q *Queue[load]) Stats {
	s, err := q.Stats(t.Context())
	require.NoError(t, err)
	return s
}

func TestAnIDOfAnotherQueueNamesNoTask(t *testing.T) {
	inBothModes(t, 2, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		a, b := openNamed(t, nodes[0], "a", Config{Mode: mode}), openNamed(t, nodes[0], "b", Config{Mode: mode})
		remote := openNamed(t, nodes[1], "a", Config{Mode: mode})
		ours, theirs := submitOne(t, a), submitOne(t, b)
		require.NotEqual(t, ours, theirs)
		require.ErrorIs(t, a.Cancel(t.Context(), theirs, ""), ErrNotFound)
		for _, q := range []*Queue[load]{a, remote} {
			_, err := q.Wait(t.Context(), theirs)
			require.ErrorIs(t, err, ErrNotFound)
		}
		require.NoError(t, a.Cancel(t.Context(), ours, ""))
		require.NoError(t, b.Cancel(t.Context(), theirs, ""))
	})
}

func TestDeadTasksAreKeptForDeadRetention(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		cfg := Config{Mode: mode, Retention: time.Second, DeadRetention: 5 * time.Second}
		failures := []error{Dead(errors.New("no")), nil}
		qs, stop := serve(t, nodes, cfg, 1, func(string) Handler[load] {
			return func(context.Context, *Task[load]) (err error) { err, failures = failures[0], failures[1:]; return err }
		})
		defer stop()
		wait := func(id TaskID) error { _, err := qs[0].Wait(t.Context(), id); return err }
		dead := submitOne(t, qs[0])
		require.NoError(t, wait(dead))
		done := submitOne(t, qs[0])
		require.NoError(t, wait(done))
		pass(3 * time.Second)
		require.ErrorIs(t, wait(done), ErrNotFound)
		require.NoError(t, wait(dead))
		pass(3 * time.Second)
		require.ErrorIs(t, wait(dead), ErrNotFound)
	})
}

func TestSuccessesDisplaceNoVolatileDeadTask(t *testing.T) {
	testsize.Medium(t)
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		qs, stop := serve(t, nodes, Config{Mode: Volatile}, 1, func(string) Handler[load] {
			return func(context.Context, *Task[load]) error { return nil }
		})
		defer stop()
		dead := submitOne(t, qs[0], Deadline(time.Now().Add(-time.Second)))
		pass(time.Millisecond)
		for range wantMaxDone + 2*wantShards {
			_, _ = qs[0].Submit(t.Context(), load{})
		}
		pass(time.Second)
		require.Equal(t, Stats{Done: wantMaxDone, Dead: 1}, counts(statsNow(t, qs[0])))
		r, err := qs[0].Wait(t.Context(), dead)
		require.NoError(t, err)
		require.Equal(t, "dead", r.State)
	})
}

func TestOldestCountsOnlyTimeSpentReady(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q := openNamed(t, nodes[0], "q", Config{Mode: mode})
		oldest := func(want time.Duration) {
			require.InDelta(t, want, statsNow(t, q).Oldest, float64(300*time.Millisecond))
		}
		first := submitOne(t, q, Delay(3*time.Second))
		pass(2 * time.Second)
		oldest(0)
		pass(2 * time.Second)
		second := submitOne(t, q)
		pass(time.Second)
		oldest(2 * time.Second)
		require.NoError(t, q.Cancel(t.Context(), first, ""))
		oldest(time.Second)
		require.NoError(t, q.Cancel(t.Context(), second, ""))
		oldest(0)
	})
}

func TestOperatorCallsOnAMistypedNameWarn(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		var log logtest.Buffer
		nodes[0].env.Log = slog.New(slog.NewTextHandler(&log, nil))
		for name, call := range map[string]func(*Queue[load]) error{
			"pause":  func(q *Queue[load]) error { return q.Pause(t.Context()) },
			"resume": func(q *Queue[load]) error { return q.Resume(t.Context()) },
			"purge": func(q *Queue[load]) error {
				_, err := q.Purge(t.Context(), Filter{States: []string{"dead"}})
				return err
			},
			"redrive": func(q *Queue[load]) error { _, err := q.Redrive(t.Context(), Filter{}); return err },
		} {
			require.NoError(t, call(openNamed(t, nodes[0], name+"-typo", Config{})))
			require.Contains(t, log.String(), "queue="+name+"-typo call="+name)
		}
		require.ErrorIs(t, openNamed(t, nodes[0], "purge-typo", Config{}).Delete(t.Context(), DeleteOptions{}), ErrNoQueue)
	})
}

func TestDeleteRemovesAQueueThatNobodyWorksAt(t *testing.T) {
	testsize.Medium(t)
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		q := openNamed(t, nodes[0], "jobs", Config{})
		_, stop := serve(t, nodes[1:], Config{}, 1, func(string) Handler[load] {
			return func(context.Context, *Task[load]) error { return nil }
		})
		pass(time.Second)
		err := q.Delete(t.Context(), DeleteOptions{Force: true})
		require.ErrorIs(t, err, ErrInUse)
		require.ErrorContains(t, err, "stop its workers")
		stop()
		pass(time.Second)

		ids, err := q.SubmitAll(t.Context(), loads(10_001)) // more than one command deletes
		require.NoError(t, err)
		require.ErrorContains(t, q.Delete(t.Context(), DeleteOptions{}), "unfinished tasks: 10001")
		waited := make(chan Result)
		go func() { r, _ := q.Wait(t.Context(), ids[0]); waited <- r }()
		pass(time.Second)
		require.NoError(t, q.Delete(t.Context(), DeleteOptions{Force: true}))
		require.Equal(t, Result{State: "cancelled", Err: "queue deleted"}, <-waited)
		require.ErrorIs(t, q.Delete(t.Context(), DeleteOptions{}), ErrNoQueue)

		require.NotContains(t, ids, submitOne(t, q))
		require.Equal(t, Stats{Ready: 1}, counts(statsNow(t, q)))
	})
}
