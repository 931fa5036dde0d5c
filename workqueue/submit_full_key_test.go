package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// acceptedBesideFullKey counts the submits of 50 callers in two seconds of fake time, which only round trips take.
func acceptedBesideFullKey(t *testing.T, refusedCallers, tasksPerCall int) int64 {
	var accepted atomic.Int64
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), nodetest.New(t, 3)
		q, err := workqueue.Open[int](c.Node((c.Index(c.WaitLeader(ctx))+1)%3), "jobs", workqueue.Config{MaxReadyPerKey: 500})
		require.NoError(t, err)
		_, err = q.SubmitSlice(ctx, make([]int, 500), workqueue.FairKey("full"))
		require.NoError(t, err)
		c.SetLinks(memnet.Rule{Delay: 10 * time.Millisecond})

		var callers sync.WaitGroup
		end := time.Now().Add(2 * time.Second)
		repeat := func(call func()) {
			callers.Go(func() {
				for time.Now().Before(end) {
					call()
				}
			})
		}
		for range refusedCallers {
			repeat(func() {
				_, err := q.SubmitSlice(ctx, make([]int, tasksPerCall), workqueue.FairKey("full"))
				assert.ErrorIs(t, err, workqueue.ErrFull)
			})
		}
		for i := range 50 {
			repeat(func() {
				_, err := q.Submit(ctx, 0, workqueue.FairKey(fmt.Sprint(i)))
				assert.NoError(t, err)
				accepted.Add(1)
			})
		}
		callers.Wait()
	})
	return accepted.Load()
}

func TestFullKeyCostsOtherKeysSubmitsNoRoundTrips(t *testing.T) {
	testsize.Medium(t)
	alone := acceptedBesideFullKey(t, 0, 0)
	for _, load := range []struct{ callers, tasks int }{{20, 1}, {2000, 1}, {4, 500}} {
		ratio := float64(acceptedBesideFullKey(t, load.callers, load.tasks)) / float64(alone)
		t.Logf("%+v: %.2f", load, ratio)
		assert.Greater(t, ratio, 0.75, "%+v", load)
	}
}

// Some callers give up while they wait for the answer to another.
func TestFullKeyAcceptsAsSoonAsItHasRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), nodetest.New(t, 3)
		q, err := workqueue.Open[int](c.Node((c.Index(c.WaitLeader(ctx))+1)%3), "jobs", workqueue.Config{MaxReadyPerKey: 5})
		require.NoError(t, err)
		key := workqueue.FairKey("full")
		_, err = q.SubmitSlice(ctx, make([]int, 4), key)
		require.NoError(t, err)
		c.SetLinks(memnet.Rule{Delay: 10 * time.Millisecond})

		var callers sync.WaitGroup
		var stop atomic.Bool
		for i := range 200 {
			callers.Go(func() {
				for !stop.Load() {
					call, cancel := context.WithTimeout(ctx, time.Duration(5+i)*time.Millisecond)
					_, err := q.SubmitSlice(call, make([]int, 50), key)
					assert.True(t, errors.Is(err, workqueue.ErrFull) || (err != nil && call.Err() != nil), "%v", err)
					cancel()
				}
			})
		}
		time.Sleep(time.Second)

		_, err = q.Submit(ctx, 0, key)
		require.NoError(t, err, "the refusal of a larger call is no answer")
		for most := 6; most < 12; most++ {
			_, err = q.Submit(ctx, 0, key)
			require.ErrorIs(t, err, workqueue.ErrFull)
			require.NoError(t, q.OverrideKey(ctx, "full", workqueue.Overrides{MaxReadyPerKey: most}))
			_, err = q.Submit(ctx, 0, key)
			require.NoError(t, err, "neither is one from before the call")
		}
		stop.Store(true)
		callers.Wait()
	})
}

// After a stall, whoever has waited longest for its turn has too little time left to get an answer.
func TestFullKeyAnswersAgainRightAfterAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), nodetest.New(t, 3)
		q, err := workqueue.Open[int](c.Node((c.Index(c.WaitLeader(ctx))+1)%3), "jobs", workqueue.Config{MaxReadyPerKey: 5})
		require.NoError(t, err)
		key := workqueue.FairKey("full")
		_, err = q.SubmitSlice(ctx, make([]int, 5), key)
		require.NoError(t, err)

		var callers sync.WaitGroup
		unanswered := func(calls int, delay time.Duration) *atomic.Int64 {
			var count atomic.Int64
			c.SetLinks(memnet.Rule{Delay: delay})
			for range calls {
				callers.Go(func() {
					call, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
					defer cancel()
					if _, err := q.Submit(call, 0, key); !errors.Is(err, workqueue.ErrFull) {
						count.Add(1)
					}
				})
				time.Sleep(5 * time.Millisecond)
			}
			return &count
		}

		unanswered(50, 5*time.Millisecond)
		stalled := unanswered(50, 150*time.Millisecond)
		unanswered(60, 5*time.Millisecond)
		recovered := unanswered(200, 5*time.Millisecond)
		callers.Wait()
		require.Positive(t, stalled.Load())
		require.Zero(t, recovered.Load())
	})
}
