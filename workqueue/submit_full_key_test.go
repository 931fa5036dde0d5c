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

// fullKeyQueue returns a follower's queue whose key "full" is at its cap of 500. A commit takes about 40 ms.
func fullKeyQueue(t *testing.T) *workqueue.Queue[int] {
	t.Helper()
	ctx, c := t.Context(), nodetest.New(t, 3)
	q, err := workqueue.Open[int](c.Node((c.Index(c.WaitLeader(ctx))+1)%3), "jobs", workqueue.Config{MaxReadyPerKey: 500})
	require.NoError(t, err)
	_, err = q.SubmitSlice(ctx, make([]int, 500), workqueue.FairKey("full"))
	require.NoError(t, err)
	c.SetLinks(memnet.Rule{Delay: 10 * time.Millisecond})
	return q
}

// fullKeyLoad describes the callers of a full key.
type fullKeyLoad struct {
	callers, tasks int
	gain           int  // room that the key gains in each round trip
	impatient      bool // the callers give up after 5 ms, 6 ms and so on
}

// acceptedBesideFullKey counts the submits of 50 callers in two seconds of fake time, which only round trips take.
func acceptedBesideFullKey(t *testing.T, load fullKeyLoad) int64 {
	var accepted atomic.Int64
	synctest.Test(t, func(t *testing.T) {
		ctx, q := t.Context(), fullKeyQueue(t)
		if load.gain > 0 { // otherwise room may come in time for many calls, before the node learns that the key is full
			_, err := q.Submit(ctx, 0, workqueue.FairKey("full"))
			require.ErrorIs(t, err, workqueue.ErrFull)
		}

		var callers sync.WaitGroup
		end := time.Now().Add(2 * time.Second)
		repeat := func(call func()) {
			callers.Go(func() {
				for time.Now().Before(end) {
					call()
				}
			})
		}
		var gained, used atomic.Int64
		if load.gain > 0 {
			repeat(func() {
				most := 500 + int(gained.Add(int64(load.gain)))
				assert.NoError(t, q.OverrideKey(ctx, "full", workqueue.Overrides{MaxReadyPerKey: most}))
			})
		}
		for i := range load.callers {
			patience := time.Minute
			if load.impatient {
				patience = time.Duration(5+i) * time.Millisecond
			}
			repeat(func() {
				call, cancel := context.WithTimeout(ctx, patience)
				defer cancel()
				ids, err := q.SubmitSlice(call, make([]int, load.tasks), workqueue.FairKey("full"))
				used.Add(int64(len(ids)))
				if err != nil && (!load.impatient || call.Err() == nil) {
					assert.ErrorIs(t, err, workqueue.ErrFull)
				}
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

		assert.LessOrEqual(t, used.Load(), gained.Load())
		if !load.impatient {
			assert.GreaterOrEqual(t, used.Load(), gained.Load()*9/10-int64(load.tasks), "%+v: the key uses its room", load)
		}
	})
	return accepted.Load()
}

func TestFullKeyCostsOtherKeysSubmitsNoRoundTrips(t *testing.T) {
	testsize.Medium(t)
	alone := acceptedBesideFullKey(t, fullKeyLoad{})
	for _, load := range []fullKeyLoad{
		{callers: 20, tasks: 1},
		{callers: 2000, tasks: 1},
		{callers: 4, tasks: 500},
		{callers: 50, tasks: 100},
		{callers: 50, tasks: 100, gain: 20},
		{callers: 50, tasks: 100, gain: 100},
		{callers: 50, tasks: 100, gain: 300},
		{callers: 2000, tasks: 1, gain: 20},
		{callers: 4, tasks: 500, gain: 100},
		{callers: 300, tasks: 100, impatient: true},
		{callers: 300, tasks: 100, gain: 20, impatient: true},
	} {
		ratio := float64(acceptedBesideFullKey(t, load)) / float64(alone)
		t.Logf("%+v: %.2f", load, ratio)
		assert.Greater(t, ratio, 0.7, "%+v", load)
	}
}

// acceptedAfterRaise raises the cap of a full key, and counts its calls that are accepted in the 10 round trips after
// the next 7. With wasFull, its callers have been refused until then.
func acceptedAfterRaise(t *testing.T, load fullKeyLoad, wasFull bool) (count int64) {
	const roundTrip, most = 40 * time.Millisecond, 20000
	synctest.Test(t, func(t *testing.T) {
		ctx, q, key := t.Context(), fullKeyQueue(t), workqueue.FairKey("full")
		var raised, stop atomic.Bool
		raise := func() {
			require.NoError(t, q.OverrideKey(ctx, "full", workqueue.Overrides{MaxReadyPerKey: most}))
			raised.Store(true)
		}
		if !wasFull {
			raise()
		}

		var callers sync.WaitGroup
		var accepted atomic.Int64
		for range load.callers {
			callers.Go(func() {
				for !stop.Load() {
					hasRoom := raised.Load()
					if _, err := q.SubmitSlice(ctx, make([]int, load.tasks), key); err == nil {
						accepted.Add(1)
					} else {
						assert.ErrorIs(t, err, workqueue.ErrFull)
						assert.False(t, hasRoom, "the refusal is older than the call")
					}
				}
			})
		}
		if wasFull {
			time.Sleep(15 * roundTrip)
			raise()
		}

		time.Sleep(7 * roundTrip)
		before := accepted.Load()
		time.Sleep(10 * roundTrip)
		count = accepted.Load() - before
		stop.Store(true)
		callers.Wait()
	})
	return count
}

func TestFullKeyRegainsItsRateWithinAFewRoundTrips(t *testing.T) {
	testsize.Medium(t)
	for _, load := range []fullKeyLoad{{callers: 50, tasks: 1}, {callers: 50, tasks: 100}, {callers: 4, tasks: 600}} {
		ratio := float64(acceptedAfterRaise(t, load, true)) / float64(acceptedAfterRaise(t, load, false))
		t.Logf("%+v: %.2f", load, ratio)
		assert.Greater(t, ratio, 0.75, "%+v", load)
	}
}

func TestFullKeyTakesSmallCallsBesideOneThatNeverFits(t *testing.T) {
	testsize.Medium(t)
	acceptedBeside := func(largeCallers int) float64 {
		var accepted atomic.Int64
		synctest.Test(t, func(t *testing.T) {
			ctx, q, key := t.Context(), fullKeyQueue(t), workqueue.FairKey("full")
			require.NoError(t, q.OverrideKey(ctx, "full", workqueue.Overrides{MaxReadyPerKey: 2000}))

			var callers sync.WaitGroup
			end := time.Now().Add(2 * time.Second)
			for range largeCallers {
				callers.Go(func() {
					for time.Now().Before(end) {
						_, err := q.SubmitSlice(ctx, make([]int, 1501), key)
						assert.ErrorIs(t, err, workqueue.ErrFull)
					}
				})
			}
			for range 20 {
				callers.Go(func() {
					for time.Now().Before(end) {
						_, err := q.Submit(ctx, 0, key)
						assert.NoError(t, err)
						accepted.Add(1)
					}
				})
			}
			callers.Wait()
		})
		return float64(accepted.Load())
	}

	ratio := acceptedBeside(1) / acceptedBeside(0)
	t.Logf("%.2f", ratio)
	assert.Greater(t, ratio, 0.65, "the key's window takes a few of the 50 round trips to open")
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

func TestFullKeyTakesABurstSoonAfterItWasEmptied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 40 * time.Millisecond
		ctx, q, key := t.Context(), fullKeyQueue(t), workqueue.FairKey("full")
		_, err := q.Submit(ctx, 0, key)
		require.ErrorIs(t, err, workqueue.ErrFull)
		require.NoError(t, q.OverrideKey(ctx, "full", workqueue.Overrides{MaxReadyPerKey: 2000}))

		began := time.Now()
		var callers sync.WaitGroup
		for range 300 {
			callers.Go(func() {
				_, err := q.Submit(ctx, 0, key)
				assert.NoError(t, err)
			})
		}
		callers.Wait()
		assert.Less(t, time.Since(began), 6*roundTrip)
	})
}
