package workqueue_test

import (
	"context"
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

// submitters describes callers that submit again as soon as they have an answer.
type submitters struct {
	keys, callers, tasks int  // the callers are spread over the keys
	impatient            bool // they give up after 60 ms, 61 ms and so on
}

// acceptedOfFirst counts the accepted calls of the first group in 20 round trips of 40 ms. No call is refused.
func acceptedOfFirst(t *testing.T, groups ...submitters) float64 {
	var accepted atomic.Int64
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), nodetest.New(t, 3)
		q, err := workqueue.Open[int](c.Node((c.Index(c.WaitLeader(ctx))+1)%3), "jobs", workqueue.Config{})
		require.NoError(t, err)
		_, err = q.Submit(ctx, 0)
		require.NoError(t, err)
		c.SetLinks(memnet.Rule{Delay: 10 * time.Millisecond})

		run, stop := context.WithTimeout(ctx, 810*time.Millisecond)
		defer stop()
		var callers sync.WaitGroup
		for g, group := range groups {
			for i := range group.callers {
				key, patience := workqueue.FairKey(fmt.Sprint(g, "/", i%group.keys)), time.Minute
				if group.impatient {
					patience = time.Duration(60+i) * time.Millisecond
				}
				callers.Go(func() {
					for run.Err() == nil {
						call, cancel := context.WithTimeout(run, patience)
						_, err := q.SubmitSlice(call, make([]int, group.tasks), key)
						if call.Err() == nil && assert.NoError(t, err) && g == 0 {
							accepted.Add(1)
						}
						cancel()
					}
				})
			}
		}
		callers.Wait()
	})
	return float64(accepted.Load())
}

func TestFloodingKeyLeavesOtherKeysSubmitsTheirRate(t *testing.T) {
	testsize.Medium(t)
	small, flood := submitters{keys: 50, callers: 50, tasks: 1}, submitters{keys: 1, callers: 50, tasks: 100}
	for _, c := range []struct{ others, flood submitters }{
		{small, flood},
		{small, submitters{keys: 1, callers: 2000, tasks: 1}},
		{small, submitters{keys: 1, callers: 4, tasks: 600}},
		{small, submitters{keys: 5, callers: 50, tasks: 100}},
		{small, submitters{keys: 1, callers: 100, tasks: 100, impatient: true}},
		{submitters{keys: 1, callers: 50, tasks: 1}, flood},
		{submitters{keys: 1, callers: 2, tasks: 100}, flood},
	} {
		ratio := acceptedOfFirst(t, c.others, c.flood) / acceptedOfFirst(t, c.others)
		t.Logf("%+v: %.2f", c, ratio)
		assert.Greater(t, ratio, 0.7, "%+v", c)
	}
}

// A call of 600 tasks needs the whole window, which small calls of other keys must not keep from it.
func TestLargeSubmitGetsItsTurnAmongOtherKeys(t *testing.T) {
	testsize.Medium(t)
	large := submitters{keys: 1, callers: 1, tasks: 600}
	alone := acceptedOfFirst(t, large)
	for _, others := range []submitters{
		{keys: 50, callers: 50, tasks: 1},
		{keys: 1000, callers: 1000, tasks: 1},
		{keys: 1, callers: 50, tasks: 100},
	} {
		ratio := acceptedOfFirst(t, large, others) / alone
		t.Logf("%+v: %.2f", others, ratio)
		assert.Greater(t, ratio, 0.2, "%+v", others)
	}
}

// One refusal answers all that waited before it, which must not wait for the turns of their keys. It does not answer
// a submit with a unique key, which must not hold them up either.
func TestFullQueueRefusesManyKeysWithinAFewRoundTrips(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), nodetest.New(t, 3)
		q, err := workqueue.Open[int](c.Node((c.Index(c.WaitLeader(ctx))+1)%3), "jobs", workqueue.Config{MaxReady: 100})
		require.NoError(t, err)
		_, err = q.SubmitSlice(ctx, make([]int, 100))
		require.NoError(t, err)
		c.SetLinks(memnet.Rule{Delay: 10 * time.Millisecond})
		const roundTrip = 40 * time.Millisecond

		var late atomic.Int64
		var callers sync.WaitGroup
		for round := range 50 {
			callers.Go(func() {
				_, err := q.Submit(ctx, 0, workqueue.FairKey("49"), workqueue.Unique(fmt.Sprint(round), 0))
				assert.ErrorIs(t, err, workqueue.ErrFull)
			})
			for key := range 50 {
				callers.Go(func() {
					began := time.Now()
					_, err := q.SubmitSlice(ctx, make([]int, 20), workqueue.FairKey(fmt.Sprint(key)))
					assert.ErrorIs(t, err, workqueue.ErrFull)
					if time.Since(began) > 5*roundTrip {
						late.Add(1)
					}
				})
			}
			time.Sleep(roundTrip / 4)
		}
		callers.Wait()
		assert.Zero(t, late.Load())
	})
}

// No refusal answers a submit with an affinity, so each has to ask the cluster.
func TestFullQueueKeepsTurnsBesideSubmitsThatShareNoRefusal(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), nodetest.New(t, 3)
		q, err := workqueue.Open[int](c.Node((c.Index(c.WaitLeader(ctx))+1)%3), "jobs", workqueue.Config{MaxReady: 100})
		require.NoError(t, err)
		_, err = q.SubmitSlice(ctx, make([]int, 100))
		require.NoError(t, err)
		c.SetLinks(memnet.Rule{Delay: 10 * time.Millisecond})
		const roundTrip = 40 * time.Millisecond

		var stop atomic.Bool
		var callers sync.WaitGroup
		affinity := workqueue.Affinity(map[string]string{"zone": "a"}, false)
		for i := range 200 {
			callers.Go(func() {
				time.Sleep(time.Duration(i) * time.Millisecond % roundTrip)
				for !stop.Load() {
					_, err := q.SubmitSlice(ctx, make([]int, 20), workqueue.FairKey("flood"), affinity)
					assert.ErrorIs(t, err, workqueue.ErrFull)
				}
			})
		}

		var longest time.Duration
		for range 12 {
			began := time.Now()
			_, err := q.Submit(ctx, 0, workqueue.FairKey("quiet"))
			assert.ErrorIs(t, err, workqueue.ErrFull)
			longest = max(longest, time.Since(began))
		}
		stop.Store(true)
		callers.Wait()
		assert.Less(t, longest, 5*roundTrip)
	})
}
