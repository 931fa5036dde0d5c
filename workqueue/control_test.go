package workqueue

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/internal/durable"
)

func TestAPausedQueueStartsNothingAnywhere(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		runs := newRuns()
		qs, stop := serve(t, nodes, Config{}, 2, func(n string) Handler[load] { return runs.handler(n, time.Second) })
		defer stop()
		_, err := qs[0].Submit(t.Context(), load{1})
		require.NoError(t, err)
		pass(100 * time.Millisecond)
		require.NoError(t, qs[1].Pause(t.Context()))
		id, err := qs[0].Submit(t.Context(), load{2})
		require.NoError(t, err)
		pass(time.Minute)
		require.Equal(t, 1, runs.count(), "what ran has gone on, and no other has begun")
		s, err := qs[0].Stats(t.Context())
		require.NoError(t, err)
		require.True(t, s.Paused)
		require.Equal(t, 1, s.Ready)
		require.InDelta(t, time.Minute, s.Oldest, float64(time.Second))
		require.NoError(t, qs[0].Resume(t.Context()))
		r, err := qs[0].Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, "done", r.State)
	})
}

// all is what List yields.
func all(t *testing.T, q *Queue[load], f Filter) (found []TaskInfo) {
	for x, err := range q.List(t.Context(), f) {
		require.NoError(t, err)
		found = append(found, x)
	}
	return found
}

func TestDeadTasksAreListedRedrivenAndPurged(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		var saw journal
		broken := true
		qs, stop := serve(t, nodes, Config{MaxAttempts: 1}, 2, func(n string) Handler[load] {
			return saw.handler(n, func(n int) error {
				if broken && n >= 10 {
					return errors.New("no such file")
				}
				return nil
			})
		})
		defer stop()
		q := qs[0]
		var ids []TaskID
		for i := range 20 {
			id, err := q.Submit(t.Context(), load{i}, OrderKey([]string{"a", "b"}[i%2]), Priority(3))
			require.NoError(t, err)
			ids = append(ids, id)
		}
		for _, id := range ids {
			_, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
		}
		require.Len(t, all(t, q, Filter{}), 20)
		require.Len(t, all(t, q, Filter{Limit: 7}), 7)
		require.Len(t, all(t, q, Filter{States: []string{"done", "ready"}}), 10)
		require.Empty(t, all(t, q, Filter{Older: time.Hour}))
		dead := all(t, qs[1], Filter{States: []string{"dead"}, OrderKey: "a"})
		require.Len(t, dead, 5)
		x := dead[0]
		require.Equal(t, TaskInfo{
			ID: ids[10], Queue: "jobs", State: "dead", Attempts: 1, Node: saw.where[10], Err: "no such file", Priority: 3, OrderKey: "a",
			Submitted: x.Submitted, Started: x.Started, Finished: x.Finished, Failures: x.Failures, payload: x.payload,
		}, x)
		var what load
		require.NoError(t, x.Payload(&what))
		require.Equal(t, load{10}, what)
		done := all(t, q, Filter{IDs: ids[:1]})
		require.ErrorIs(t, done[0].Payload(&what), ErrNotFound)

		broken = false
		n, err := q.Redrive(t.Context(), Filter{IDs: ids[12:13]})
		require.NoError(t, err)
		require.Equal(t, 1, n)
		r, err := q.Wait(t.Context(), ids[12])
		require.NoError(t, err)
		require.Equal(t, Result{State: "done", Attempts: 1, Node: saw.where[12]}, r, "all its attempts are before it again")
		n, err = q.Redrive(t.Context(), Filter{OrderKey: "a", Limit: 3})
		require.NoError(t, err)
		require.Equal(t, 3, n)
		pass(time.Second)
		n, err = q.Purge(t.Context(), Filter{States: []string{"dead"}})
		require.NoError(t, err)
		require.Equal(t, 6, n, "the dead, where nothing else is said")
		n, err = q.Purge(t.Context(), Filter{States: durable.AllStates})
		require.NoError(t, err)
		require.Equal(t, 14, n)
		s, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Zero(t, unfinished(&s)+s.Dead+s.Done)
		require.Equal(t, []int{14, 10}, []int{s.Succeeded, s.Failed}, "what is forgotten stays counted")
	})
}

func TestSweepsGoOnUntilAllIsDone(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		for range 3 { // more than one command looks at
			_, err = q.SubmitAll(t.Context(), loads(9000))
			require.NoError(t, err)
		}
		require.Len(t, all(t, q, Filter{}), 27000)
		n, err := q.Purge(t.Context(), Filter{States: []string{"ready"}, Limit: 12_000})
		require.NoError(t, err)
		require.Equal(t, 12_000, n)
		n, err = q.Purge(t.Context(), Filter{States: []string{"ready"}})
		require.NoError(t, err)
		require.Equal(t, 15_000, n)
		require.Greater(t, w.commands(command.OpSweep), 3)
	})
}

func TestStatsTellWhoWorks(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		qs, stop := serve(t, nodes, Config{}, 3, func(string) Handler[load] {
			return func(ctx context.Context, _ *Task[load]) error { pass(time.Minute); return nil }
		})
		defer stop()
		pass(time.Second) // both want some
		_, err := qs[0].SubmitAll(t.Context(), loads(4))
		require.NoError(t, err)
		pass(time.Second)
		s, err := qs[0].Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, []NodeLoad{{Node: "n0", Running: 2, Wants: 1}, {Node: "n1", Running: 2, Wants: 1}}, s.Nodes)
	})
}

func TestOnlyDurableQueuesCanBeLookedAfter(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		v, err := Open[load](nodes[0], "volatile", Config{Mode: Volatile})
		require.NoError(t, err)
		d, err := Open[load](nodes[0], "durable", Config{})
		require.NoError(t, err)
		bad := func(err error) {
			t.Helper()
			var bad *InvalidError
			require.ErrorAs(t, err, &bad)
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
		bad(v.Pause(t.Context()))
		bad(v.Resume(t.Context()))
		for _, err := range v.List(t.Context(), Filter{}) {
			bad(err)
		}
		_, err = v.Purge(t.Context(), Filter{States: []string{"dead"}})
		bad(err)
		for _, f := range []Filter{{States: []string{"busy"}}, {Older: -1}, {Limit: -1}, {IDs: []TaskID{"v1-1-n0"}}} {
			_, err := d.Redrive(t.Context(), f)
			bad(err)
			for _, err := range d.List(t.Context(), f) {
				bad(err)
			}
		}
		require.Zero(t, w.commands(command.OpSweep)+w.commands(command.OpPause))
	})
}

func TestAPurgeThatIsHalfDoneDoesNotSayThatNothingHappened(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		_, err = q.SubmitAll(t.Context(), loads(10_010))
		require.NoError(t, err)
		cut := func(off bool) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.noQuorum = off
		}
		time.AfterFunc(w.commit*3/2, func() { cut(true) })
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		n, err := q.Purge(ctx, Filter{States: []string{"ready"}})
		cut(false)
		require.Equal(t, 500, n)
		require.NotErrorIs(t, err, consensus.ErrNoQuorum)
		n, err = consensus.Retry[int](t.Context(), err)
		require.NoError(t, err)
		require.Equal(t, 10_010, n)
	})
}
