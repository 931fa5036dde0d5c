package nodetest_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

// In these tests the cluster has the capacity for many times the traffic.

// commitUnsteadily lets the leader work in turns of 20 to 100 ms, as with a busy disk or a CPU quota.
func (c *webCluster) commitUnsteadily(t *testing.T) {
	t.Helper()
	var turns sync.WaitGroup
	t.Cleanup(turns.Wait)
	turns.Go(func() {
		for r := rand.New(rand.NewPCG(1, 2)); t.Context().Err() == nil; {
			d := time.Duration(20+r.IntN(80)) * time.Millisecond
			c.Pause(c.leader, d)
			time.Sleep(d + 500*time.Microsecond)
		}
	})
}

// servedAfter offers calls for 10 s, with a stall after the first second. It returns the share that succeeds
// of those in the last 3 s.
func servedAfter(ctx context.Context, stall func(), perSecond int, call webCall) float64 {
	const length, measured = 10, 3
	time.AfterFunc(time.Second, stall)

	var good atomic.Int64
	arrivals(ctx, length*perSecond, float64(perSecond), func(ctx context.Context, i int) {
		if call(ctx, i) == nil && i >= (length-measured)*perSecond {
			good.Add(1)
		}
	})
	return float64(good.Load()) / float64(measured*perSecond)
}

func TestSubmitsWithATightDeadlineRecoverFromAStallAtADistance(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, memnet.Rule{Delay: 20 * time.Millisecond})
		submit := disconnecting(150*time.Millisecond, submitBytes(t, c.follower, "q", 10))

		stall := func() { c.Pause(c.leader, 280*time.Millisecond) }
		require.Greater(t, servedAfter(t.Context(), stall, 200, submit), 0.95)
	})
}

func TestCallsRecoverFromAStallWhileCommitsAreUnsteady(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	write := func(_ *testing.T, c *webCluster, size int) webCall { return putBytes(c.client, size) }
	submit := func(t *testing.T, c *webCluster, size int) webCall { return submitBytes(t, c.client, "q", size) }
	read := func(t *testing.T, c *webCluster, size int) webCall {
		require.NoError(t, putBytes(c.client, size)(t.Context(), 0))
		return func(ctx context.Context, _ int) error { return errorOf(c.client.KV("").Get(ctx, "0")) }
	}

	for name, row := range map[string]struct {
		prepare         func(*testing.T, *webCluster, int) webCall
		size, perSecond int
		deadline        time.Duration
	}{
		"writes":       {write, 2000, 300, 300 * time.Millisecond},
		"large writes": {write, 24_000, 60, 350 * time.Millisecond},
		"reads":        {read, 4000, 200, 300 * time.Millisecond},
		"submits":      {submit, 2000, 200, 450 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newWebCluster(t, nearby)
				call := row.prepare(t, c, row.size)
				require.NoError(t, call(t.Context(), 0)) // one answer is fast
				c.commitUnsteadily(t)

				stall := func() { c.Pause(c.Index(c.client.Name()), 800*time.Millisecond) }
				share := servedAfter(t.Context(), stall, row.perSecond, disconnecting(row.deadline, call))
				t.Logf("%.2f succeed", share)
				require.Greater(t, share, 0.8)
			})
		})
	}
}

func TestImpatientSubmitsDoNotSlowDownPatientOnesWhileCommitsAreUnsteady(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, nearby)
		submit := submitBytes(t, c.follower, "q", 2000)
		require.NoError(t, submit(t.Context(), 0))
		c.commitUnsteadily(t)

		var impatient sync.WaitGroup
		defer impatient.Wait()
		impatient.Go(func() { servedAfter(t.Context(), func() {}, 200, disconnecting(80*time.Millisecond, submit)) })
		share := servedAfter(t.Context(), func() {}, 20, disconnecting(600*time.Millisecond, submit))
		require.Greater(t, share, 0.95)
	})
}

// The abandoned submits fill all the room of their queue, and their answers are lost with the leader.
func TestAbandonedSubmitsFreeTheirRoomWhenTheLeaderIsLost(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, nearby)
		submit := submitBytes(t, c.client, "q", 10)
		require.NoError(t, submit(t.Context(), 0))

		c.Isolate(c.leader)
		arrivals(t.Context(), 600, 10_000, func(ctx context.Context, i int) { _ = disconnecting(5*time.Millisecond, submit)(ctx, i) })
		require.NoError(t, disconnecting(10*time.Second, submit)(t.Context(), 0))
	})
}
