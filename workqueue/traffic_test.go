package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// followerQueues starts three nodes, and opens queues on one that does not lead.
func followerQueues(t *testing.T, count int, cfg workqueue.Config) (*nodetest.Cluster, []*workqueue.Queue[[]byte]) {
	c := nodetest.New(t, 3, nodetest.Configure(func(_ int, c *node.Config) {
		c.Pace, c.SessionTTL, c.Logger = node.LAN, 10*time.Second, slog.New(slog.DiscardHandler)
	}))
	follower := c.Node((c.Index(c.WaitLeader(t.Context())) + 1) % 3)

	queues := make([]*workqueue.Queue[[]byte], count)
	for i := range queues {
		var err error
		queues[i], err = workqueue.Open[[]byte](follower, fmt.Sprint("q", i), cfg)
		require.NoError(t, err)
		_, err = queues[i].Submit(t.Context(), nil)
		require.NoError(t, err)
	}
	return c, queues
}

// arrive makes calls at a fixed rate, and cancels each after a second, as a client does that disconnects.
func arrive(t *testing.T, perSecond, seconds int, call func(ctx context.Context, i int)) {
	var wg sync.WaitGroup
	defer wg.Wait()
	const step = 10 * time.Millisecond
	tick := time.NewTicker(step)
	defer tick.Stop()

	for i := range perSecond * seconds {
		if i%max(perSecond/int(time.Second/step), 1) == 0 {
			<-tick.C
		}
		wg.Go(func() {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			defer time.AfterFunc(time.Second, cancel).Stop()
			call(ctx, i)
		})
	}
}

func TestAFullQueueAnswersPromptlyAgainAfterAStall(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, queues := followerQueues(t, 3, workqueue.Config{MaxReady: 10})
		c.SetLinks(memnet.Rule{Delay: 10 * time.Millisecond})
		for i := range 3 {
			c.Pause(i, 2*time.Second)
		}

		const rate = 2000
		var late atomic.Int64
		arrive(t, rate, 6, func(ctx context.Context, i int) {
			began := time.Now()
			_, err := queues[i%3].Submit(ctx, nil)
			if i >= 5*rate && (!errors.Is(err, workqueue.ErrFull) || time.Since(began) > 200*time.Millisecond) {
				late.Add(1)
			}
		})
		require.Zero(t, late.Load())
	})
}

func TestOverloadCostsOnlyTheExcessOfSubmits(t *testing.T) {
	testsize.Large(t)
	t.Parallel()

	// The gates of several queues overshoot and cut in cycles of about five seconds, whose phase follows the
	// order of goroutines. One cluster's share is therefore a draw: for a dozen, about 0.72 with a deviation of 0.06.
	for name, load := range map[string]struct {
		queues, rate, clusters int
		useful                 float64 // the least mean share of the capacity
	}{"one queue": {1, 700, 1, 0.7}, "a dozen": {12, 300, 6, 0.6}} {
		t.Run(name, func(t *testing.T) {
			var sum float64
			for range load.clusters {
				synctest.Test(t, func(t *testing.T) { sum += usefulShare(t, load.queues, load.rate) })
			}
			require.Greater(t, sum/float64(load.clusters), load.useful)
		})
	}
}

// usefulShare overloads a narrow link with submits, and returns the share of its capacity that goes to those that succeed.
func usefulShare(t *testing.T, count, perSecond int) float64 {
	const capacity = 150 // calls a second
	payload := make([]byte, 8000)
	c, queues := followerQueues(t, count, workqueue.Config{})
	c.SetLinks(memnet.Rule{Delay: time.Millisecond, Rate: capacity * len(payload)})

	var patient sync.WaitGroup
	patient.Go(func() {
		<-time.After(5 * time.Second)
		began := time.Now()
		_, err := queues[0].Submit(t.Context(), payload)
		assert.NoError(t, err)
		assert.Less(t, time.Since(began), 4*time.Second, "a caller without a deadline does not starve")
	})

	const warm, measured = 5, 5 // seconds
	var served atomic.Int64
	arrive(t, perSecond, warm+measured, func(ctx context.Context, i int) {
		_, err := queues[i%count].Submit(ctx, payload, workqueue.OrderKey(fmt.Sprint(i%5)))
		if err == nil && i >= warm*perSecond {
			served.Add(1)
		}
	})
	patient.Wait()

	share := float64(served.Load()) / measured / capacity
	t.Logf("%.2f of the capacity is useful", share)
	return share
}
