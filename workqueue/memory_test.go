package workqueue

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// oneOther is a cluster in which node "other" accepts every call, and counts the reports of ends.
type oneOther struct {
	Peers
	reports atomic.Int32
}

func (*oneOther) List() []Peer             { return []Peer{{Name: "other", Alive: true}} }
func (*oneOther) Changed() <-chan struct{} { return nil }

func (p *oneOther) Call(_ context.Context, _, method string, _ []byte) ([]byte, error) {
	if method == methodDone {
		p.reports.Add(1)
	}
	return nil, nil
}

// withQueue runs f in fake time with a queue that has no workers, and whose thief is never started.
func withQueue(t *testing.T, f func(t *testing.T, v *volatile)) {
	synctest.Test(t, func(t *testing.T) {
		e := newEnv("n0", "", nil, &oneOther{}, slog.New(slog.DiscardHandler))
		x := newExecutor(e, "jobs", options{MaxReady: 1_000_000, Steal: stealOptions{Off: true}, settings: Settings{Retention: time.Hour, DeadRetention: time.Hour}})
		defer x.close()
		defer e.close()
		f(t, newVolatileEngine(e, nil).open(x, 0))
	})
}

// fill submits n copies of a task.
func fill(t *testing.T, v *volatile, n int, s taskSpec) []TaskID {
	ids, err := v.submit(t.Context(), "", slices.Repeat([]taskSpec{s}, n))
	require.NoError(t, err)
	return ids
}

// finishAll runs workers until the tasks are done, each with a result.
func finishAll(t *testing.T, v *volatile, ids []TaskID) (runs int) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	var n atomic.Int32
	wg.Go(func() {
		_ = v.serve(ctx, poolOptions{N: 2}, func(context.Context, *job) *verdict {
			n.Add(1)
			return &verdict{end: done, result: []byte{42}}
		})
	})
	defer wg.Wait()
	defer cancel()
	for _, id := range ids {
		r, err := v.wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, Result{State: "done", Value: []byte{42}, Attempts: 1, Node: "n0"}, r)
	}
	synctest.Wait()
	return int(n.Load())
}

// byState is only the counts by state.
func byState(s Stats) Stats {
	return Stats{Ready: s.Ready, Scheduled: s.Scheduled, Running: s.Running, Retry: s.Retry, Dead: s.Dead, Done: s.Done}
}

func TestPayloadsOfVolatileTasksTakeABoundedRoom(t *testing.T) {
	withQueue(t, func(t *testing.T, v *volatile) {
		v.pending.Add(maxPending - 4500) // as if there were others
		ids := fill(t, v, 4, taskSpec{payload: make([]byte, 1000), at: time.Now().Add(time.Hour)})
		_, err := v.submit(t.Context(), "", []taskSpec{{payload: make([]byte, 1000)}})
		require.ErrorIs(t, err, ErrFull)
		require.ErrorContains(t, err, "bytes")
		for _, id := range ids {
			require.NoError(t, v.cancel(t.Context(), id, "done"))
		}
		require.EqualValues(t, maxPending-4500, v.pending.Load())
	})
}

func TestPayloadsOfCancelledTasksTakeABoundedRoom(t *testing.T) {
	withQueue(t, func(t *testing.T, v *volatile) {
		payload := make([]byte, maxPayload)
		for range 70 {
			require.NoError(t, v.cancel(t.Context(), fill(t, v, 1, taskSpec{payload: payload})[0], "no"))
		}
		require.LessOrEqual(t, v.ready(), 64)
	})
}

func TestCancelledTasksAreNotKeptUntilAWorkerComes(t *testing.T) {
	withQueue(t, func(t *testing.T, v *volatile) {
		stay := fill(t, v, 100, taskSpec{})
		for range 10 * sweepAfter {
			require.NoError(t, v.cancel(t.Context(), fill(t, v, 1, taskSpec{})[0], "no"))
		}
		require.Less(t, v.ready(), 2*sweepAfter)
		require.Equal(t, v.ready(), int(v.own.Load()))
		require.Equal(t, 100, finishAll(t, v, stay))
		require.Zero(t, v.own.Load())
	})
}

func TestAFinishedTaskKeepsNoPayload(t *testing.T) {
	withQueue(t, func(t *testing.T, v *volatile) {
		finishAll(t, v, fill(t, v, 1, taskSpec{payload: []byte{21}}))
		for i := range v.shards {
			sh := &v.shards[i]
			sh.mu.Lock()
			for r := range sh.records {
				t.Errorf("the record of task %d is still there", r.number)
			}
			sh.mu.Unlock()
		}
	})
}

func TestResultsTakeABoundedRoom(t *testing.T) {
	withQueue(t, func(t *testing.T, v *volatile) {
		value := make([]byte, maxResult)
		fill(t, v, 3*maxKept/maxResult, taskSpec{at: time.Now().Add(time.Hour)})
		kept := 0
		for i := range v.shards {
			sh := &v.shards[i]
			sh.mu.Lock()
			for r := range sh.records {
				v.finish(sh, r, isDone, Result{State: "done", Value: value})
			}
			kept += sh.count[isDone] * len(value)
			require.Equal(t, sh.count[isDone]*len(value), sh.finished.kept)
			sh.mu.Unlock()
		}
		require.Equal(t, maxKept, kept)
	})
}

// oneTheft makes a thief take one task for a queue without workers.
type oneTheft struct{ *volatile }

func (q oneTheft) room() int { return 1 - q.ready() }

func (q oneTheft) steal(o *origin, want int) {
	jobs := o.answered(&stealAnswer{start: 1, tasks: []parcel{{number: 1}}}, nil, want, time.Now())
	q.add(&jobs[0])
}

func TestAStolenTaskThatWasInHandGoesBackWhenNobodyWorks(t *testing.T) {
	withQueue(t, func(t *testing.T, v *volatile) {
		v.thief.init(v.engine.env, v.executor, oneTheft{v})
		v.thief.start()
		synctest.Wait()
		require.Equal(t, 1, v.ready())
		fill(t, v, 3, taskSpec{})
		require.Len(t, v.handOver(v.lane("third"), 1), 1, "an own one, behind it")
		synctest.Wait()
		require.EqualValues(t, 1, v.engine.peers.(*oneOther).reports.Load())
	})
}
