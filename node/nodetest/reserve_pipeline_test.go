package nodetest_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

const pipelineTrip = 20 * time.Millisecond

var pipelineLinks = nodetest.Links(memnet.Rule{Delay: pipelineTrip / 2, Jitter: pipelineTrip / 100})

type reservedString = workqueue.Reservation[string]

// reserveLoops counts the work of loops of Reserve and Ack.
type reserveLoops struct {
	started, acked atomic.Int64
	stop           context.CancelFunc // ends their waits, but no Ack
	wg             sync.WaitGroup
}

// startReserveLoops runs n loops whose calls of Reserve give up after patience. work may be nil.
func startReserveLoops(t *testing.T, q *workqueue.Queue[string], n int, patience time.Duration, work func(*reservedString)) *reserveLoops {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	l := &reserveLoops{stop: stop}
	t.Cleanup(l.wg.Wait)

	for loop := range n {
		l.wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				short, cancel := context.WithTimeout(ctx, patience+time.Duration(loop)*time.Millisecond)
				r, err := q.Reserve(short, time.Minute)
				waited := short.Err() != nil
				cancel()
				if err != nil && waited {
					continue
				} else if err != nil {
					assert.ErrorIs(t, err, consensus.ErrClosed)
					return
				}

				l.started.Add(1)
				assert.Equal(t, 1, r.Attempt)
				if work != nil {
					work(r)
				}
				time.Sleep(pipelineTrip * time.Duration(1+(7*loop+3*i)%10) / 55) // keeps the loops out of step
				if r.Ack(t.Context()) == nil {
					l.acked.Add(1)
				}
			}
		})
	}
	return l
}

// tripsPerTask measures for how many round trips each of n loops has a task.
func (l *reserveLoops) tripsPerTask(n int) float64 {
	const trips = 60
	time.Sleep(20 * pipelineTrip)
	before := l.acked.Load()
	time.Sleep(trips * pipelineTrip)
	return float64(trips*n) / float64(l.acked.Load()-before)
}

func followerIndex(t *testing.T, c *nodetest.Cluster) int {
	t.Helper()
	return (c.Index(c.WaitLeader(t.Context())) + 1) % 3
}

func TestReserveLoopsDoNotWaitForEachOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const tasks = 800
		c := nodetest.New(t, 3, pipelineLinks)
		n := c.Node(followerIndex(t, c))
		q := leaveQueue(t, n, "jobs", workqueue.Config{})
		submit(t, q, tasks)
		loops := startReserveLoops(t, q, 16, time.Hour, nil)
		require.Less(t, loops.tripsPerTask(16), 4.8, "two commits take four")

		time.Sleep(5 * time.Second)
		require.Equal(t, []int64{tasks, tasks}, []int64{loops.started.Load(), loops.acked.Load()})
	})
}

func TestReserveLoopsRunEachTaskOnceOnBadLinks(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, pipelineLinks)
		at := followerIndex(t, c)
		q := leaveQueue(t, c.Node(at), "jobs", workqueue.Config{Lease: time.Minute})
		patient := startReserveLoops(t, q, 4, time.Hour, nil)
		hasty := startReserveLoops(t, leaveQueue(t, c.Node((at+1)%3), "jobs", workqueue.Config{Lease: time.Minute}), 40, 150*time.Millisecond, nil)
		c.SetLinks(memnet.Rule{Delay: 5 * time.Millisecond, Jitter: 15 * time.Millisecond, Drop: 0.03, Dup: 0.1})

		var submitted int64
		for _, burst := range []int{1, 60, 3, 200, 1, 25} {
			submit(t, q, burst)
			submitted += int64(burst)
			if burst == 200 {
				time.Sleep(100 * time.Millisecond)
				c.Crash((at + 2) % 3)
			}
			done := func() bool { return patient.acked.Load()+hasty.acked.Load() >= submitted }
			require.Eventually(t, done, 30*time.Second, 100*time.Millisecond)
			require.Equal(t, submitted, patient.started.Load()+hasty.started.Load())
		}

		// Every waiting loop has a request in force, although none has asked again.
		hasty.stop()
		patient.stop()
		blocked := startReserveLoops(t, q, 8, time.Hour, func(*reservedString) { <-t.Context().Done() })
		time.Sleep(2 * time.Second)
		submit(t, q, 20)
		time.Sleep(5 * time.Second)
		require.EqualValues(t, 8, blocked.started.Load())
		require.Equal(t, 8, statsOfQueue(t, q).Running)
	})
}

func TestBusyAndAbandonedReserveLoopsClaimNothingAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, pipelineLinks)
		q := leaveQueue(t, c.Node(followerIndex(t, c)), "jobs", workqueue.Config{})
		abandoned := startReserveLoops(t, q, 200, 70*time.Millisecond, nil)
		time.Sleep(300 * time.Millisecond)
		abandoned.stop()
		time.Sleep(10 * pipelineTrip)
		submit(t, q, 200)
		require.Zero(t, statsOfQueue(t, q).Running)

		var started atomic.Int64
		startReserveLoops(t, q, 16, time.Hour, func(*reservedString) {
			if started.Add(1) > 100-16 {
				<-t.Context().Done()
			}
		})
		for range 50 {
			require.LessOrEqual(t, statsOfQueue(t, q).Running, 16)
			time.Sleep(pipelineTrip / 3)
		}
		require.EqualValues(t, 100, started.Load())
		require.Equal(t, 16, statsOfQueue(t, q).Running)
	})
}

func TestAWorkerThatLosesItsPermissionFinishesItsTaskButGetsNoOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var revoked atomic.Bool
		c := nodetest.New(t, 4, pipelineLinks, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Expect, cfg.Join = 3, cfg.Join[:3]
			if i == 3 {
				cfg.Expect, cfg.NonVoter = 0, true
			}
			cfg.Authorize = node.AuthorizeFunc(func(a node.Access) error {
				if revoked.Load() && a.Action == node.ActionWork {
					return assert.AnError
				}
				return nil
			})
		}))
		q := leaveQueue(t, c.Node(3), "jobs", workqueue.Config{})
		submit(t, q, 3)
		r, err := q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)

		revoked.Store(true)
		acked := make(chan error)
		go func() { acked <- r.Ack(callctx.WithReservesNext(t.Context())) }()
		synctest.Wait()
		_, err = q.Reserve(t.Context(), time.Minute)
		require.ErrorIs(t, err, consensus.ErrDenied)
		require.NoError(t, <-acked)
		s := statsOfQueue(t, q)
		require.Equal(t, []int{1, 0, 2}, []int{s.Succeeded, s.Running, s.Ready})

		revoked.Store(false)
		_, err = q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
	})
}

func TestANodeThatLeavesAmidReserveLoopsStrandsNoTask(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, pipelineLinks)
		at := followerIndex(t, c)
		q := leaveQueue(t, c.Node((at+1)%3), "jobs", workqueue.Config{})
		submit(t, q, 200)
		leaving := startReserveLoops(t, leaveQueue(t, c.Node(at), "jobs", workqueue.Config{}), 16, time.Hour, nil)
		time.Sleep(25 * pipelineTrip)
		require.NoError(t, c.Node(at).Leave(t.Context()))

		done := int(leaving.acked.Load())
		require.Positive(t, done)
		require.EqualValues(t, done, leaving.started.Load())
		s := statsOfQueue(t, q)
		require.Equal(t, []int{done, 0, 200 - done}, []int{s.Succeeded, s.Running, s.Ready})
	})
}

func TestReserveLoopsRespectPausesAndTheLimitsOfKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, pipelineLinks)
		q := leaveQueue(t, c.Node(followerIndex(t, c)), "jobs", workqueue.Config{ConcurrencyPerKey: 2})
		submit(t, q, 30, workqueue.FairKey("limited"))
		ofPausingKey := submit(t, q, 30, workqueue.FairKey("pausing"))
		require.NoError(t, q.Pause(t.Context()))

		var running, pausing atomic.Int64
		loops := startReserveLoops(t, q, 16, time.Hour, func(r *reservedString) {
			if slices.Contains(ofPausingKey, r.ID) {
				if pausing.Add(1) == 10 {
					r.PauseKey(time.Hour)
				}
				return
			}
			assert.LessOrEqual(t, running.Add(1), int64(2))
			time.Sleep(pipelineTrip)
			running.Add(-1)
		})
		time.Sleep(time.Second)
		require.Zero(t, loops.started.Load())

		require.NoError(t, q.Resume(t.Context()))
		time.Sleep(3 * time.Second)
		require.InDelta(t, 10.5, pausing.Load(), 0.5, "one more may have started before the pause")
		require.Equal(t, 30+pausing.Load(), loops.acked.Load())

		require.NoError(t, q.ResumeKey(t.Context(), "pausing"))
		time.Sleep(3 * time.Second)
		require.EqualValues(t, 60, loops.acked.Load())
	})
}
