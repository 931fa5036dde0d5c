package workqueue

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
)

// journal notes in which order handlers began, and when.
type journal struct {
	mu    sync.Mutex // guards what follows
	began []int
	at    []time.Time
	where map[int]string
}

func (j *journal) handler(node string, err func(n int) error) Handler[load] {
	return func(_ context.Context, t *Task[load]) error {
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.where == nil {
			j.where = map[int]string{}
		}
		j.began, j.at, j.where[t.Payload.N] = append(j.began, t.Payload.N), append(j.at, time.Now()), node
		if err != nil {
			return err(t.Payload.N)
		}
		return nil
	}
}

func TestATaskWaitsForThoseThatItIsToFollow(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		var saw journal
		qs, stop := serve(t, nodes, Config{MaxAttempts: 1}, 4, func(n string) Handler[load] {
			return saw.handler(n, func(n int) error {
				if n == 5 {
					return errors.New("broken")
				}
				return nil
			})
		})
		defer stop()
		q := qs[0]
		first, err := q.Submit(t.Context(), load{1}, Delay(2*time.Second))
		require.NoError(t, err)
		second, err := q.Submit(t.Context(), load{2}, Delay(time.Second))
		require.NoError(t, err)
		other, err := Open[load](nodes[1], "other", Config{})
		require.NoError(t, err)
		elsewhere, err := other.Submit(t.Context(), load{0}, After(first))
		require.NoError(t, err)
		last, err := qs[1].Submit(t.Context(), load{3}, After(first), After(second))
		require.NoError(t, err)
		r, err := q.Wait(t.Context(), last)
		require.NoError(t, err)
		require.Equal(t, "done", r.State)
		require.Equal(t, []int{2, 1, 3}, saw.began)

		bad, err := q.Submit(t.Context(), load{5})
		require.NoError(t, err)
		orphan, err := q.Submit(t.Context(), load{6}, After(bad, last))
		require.NoError(t, err)
		r, err = q.Wait(t.Context(), orphan)
		require.NoError(t, err)
		require.Equal(t, "dead", r.State)
		require.Contains(t, r.Err, string(bad))
		_, err = q.Submit(t.Context(), load{7}, After("dffff"))
		require.ErrorIs(t, err, ErrNotFound)

		s, err := other.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, 1, s.Ready, "%s waited for a task of another queue, and nobody works here", elsewhere)
	})
}

func TestARateHoldsForTheWholeCluster(t *testing.T) {
	bubble(t, 3, func(t *testing.T, w *world, nodes []*node) {
		var saw journal
		qs, stop := serve(t, nodes, Config{Rate: Rate{Starts: 20, Burst: 5}}, 4, func(n string) Handler[load] { return saw.handler(n, nil) })
		defer stop()
		pass(10 * time.Second)
		for _, id := range submitAll(t, qs[0], 105) {
			_, err := qs[0].Wait(t.Context(), id)
			require.NoError(t, err)
		}
		for i := range saw.at {
			for k := i; k < len(saw.at); k++ {
				most := 5 + int(20*(saw.at[k].Sub(saw.at[i])+w.trip)/time.Second) + 1
				require.LessOrEqual(t, k-i+1, most, "between start %d and %d", i, k)
			}
		}
		took := saw.at[104].Sub(saw.at[0])
		require.InDelta(t, 5, took.Seconds(), 0.1, "and it is kept up")
	})
}

func TestALowPriorityIsPassedByForAWhileOnly(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		var saw journal
		q, err := Open[load](nodes[0], "jobs", Config{Concurrency: 1})
		require.NoError(t, err)
		low, err := q.Submit(t.Context(), load{-1})
		require.NoError(t, err)
		_, err = q.SubmitAll(t.Context(), func(yield func(load, []TaskOption) bool) {
			for i := range 200 {
				if !yield(load{i}, []TaskOption{Priority(9)}) {
					return
				}
			}
		})
		require.NoError(t, err)
		_, stop := serve(t, nodes, Config{}, 1, func(n string) Handler[load] { return saw.handler(n, nil) })
		defer stop()
		_, err = q.Wait(t.Context(), low)
		require.NoError(t, err)
		saw.mu.Lock()
		defer saw.mu.Unlock()
		require.InDelta(t, 33, len(saw.began), 5, "of 200 that go first")
	})
}

// A cluster whose nodes are replaced one by one has queues that some of them do not know yet.
func TestTasksOfAQueueThatNobodyHandlesAreLeftAlone(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		runs := newRuns()
		_, stop := serve(t, nodes[1:], Config{}, 4, func(n string) Handler[load] { return runs.handler(n, 0) })
		defer stop()
		fresh, err := Open[string](nodes[0], "new in this version", Config{MaxAttempts: 1})
		require.NoError(t, err)
		id, err := fresh.Submit(t.Context(), "x")
		require.NoError(t, err)
		pass(time.Minute)
		info := TaskInfo{}
		for x, err := range fresh.List(t.Context(), Filter{IDs: []TaskID{id}}) {
			require.NoError(t, err)
			info = x
		}
		require.Equal(t, []any{"ready", 0}, []any{info.State, info.Attempts})
		require.Zero(t, runs.count())
		r, err := fresh.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		require.Equal(t, []any{id, 1}, []any{r.ID, r.Attempt})
		require.NoError(t, r.Ack(t.Context()))
	})
}

func TestAVolatileQueueNamesTheOptionThatItCannotKeep(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		for name, o := range map[string]TaskOption{
			"Unique": Unique("k", 0), "OrderKey": OrderKey("k"), "Priority": Priority(1), "After": After("d1"),
			"Affinity": Affinity(map[string]string{"zone": "a"}, true), "InTx": InTx(&kv.Tx{}),
		} {
			_, err := q.Submit(t.Context(), load{}, o)
			var bad *InvalidError
			require.ErrorAs(t, err, &bad)
			require.Equal(t, name, bad.What)
		}
	})
}
