package nodetest_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// webCluster has three voters and a node without a replica, with the default timings.
type webCluster struct {
	*nodetest.Cluster
	leader, other    int // other is the follower that makes no calls
	follower, client *node.Node
}

func newWebCluster(t *testing.T, link memnet.Rule) *webCluster {
	t.Helper()
	c := nodetest.New(t, 4, nodetest.Links(link), nodetest.Configure(func(i int, cfg *node.Config) {
		cfg.Pace, cfg.SessionTTL, cfg.Logger = node.LAN, 10*time.Second, slog.New(slog.DiscardHandler)
		clients(i, cfg)
	}))
	leader := c.Index(c.WaitLeader(t.Context()))
	w := &webCluster{Cluster: c, leader: leader, other: (leader + 2) % 3, follower: c.Node((leader + 1) % 3), client: c.Node(3)}

	for i := range 4 { // so that each has its session
		require.NoError(t, putBytes(c.Node(i), 0)(t.Context(), 0))
	}
	return w
}

// stall takes the quorum away for a time.
func (c *webCluster) stall(d time.Duration) {
	c.Pause(c.leader, d)
	c.Pause(c.other, d)
}

// A webCall is what the handler of request i does.
type webCall func(ctx context.Context, i int) error

func putBytes(n *node.Node, size int) webCall {
	value := make([]byte, size)
	return func(ctx context.Context, i int) error { return errorOf(n.KV("").Put(ctx, fmt.Sprint(i%100), value)) }
}

func submitBytes(t *testing.T, n *node.Node, queue string, size int) webCall {
	t.Helper()
	q, err := workqueue.Open[[]byte](n, queue, workqueue.Config{})
	require.NoError(t, err)
	payload := make([]byte, size)
	return func(ctx context.Context, _ int) error { return errorOf(q.Submit(ctx, payload)) }
}

func lockOneOf(n *node.Node, names int) webCall {
	return func(ctx context.Context, i int) error {
		return n.Mutex(fmt.Sprint(i%names)).Do(ctx, func(context.Context, *lock.Hold) error { return nil })
	}
}

// inTurn spreads requests over calls.
func inTurn(calls ...webCall) webCall {
	return func(ctx context.Context, i int) error { return calls[i%len(calls)](ctx, i/len(calls)) }
}

// disconnecting ends the context of each call after a time, without a deadline that the call could see.
func disconnecting(after time.Duration, call webCall) webCall {
	return func(ctx context.Context, i int) error {
		ctx, cancel := context.WithCancel(ctx)
		defer time.AfterFunc(after, cancel).Stop()
		return call(ctx, i)
	}
}

// arrivals starts n calls at a fixed rate, in groups of one millisecond, and waits for them.
func arrivals(ctx context.Context, n int, perSecond float64, call func(ctx context.Context, i int)) {
	var wg sync.WaitGroup
	began := time.Now()
	for i := range n {
		due := time.Duration(float64(i) / perSecond * float64(time.Second)).Truncate(time.Millisecond)
		time.Sleep(due - time.Since(began))
		wg.Go(func() { call(ctx, i) })
	}
	wg.Wait()
}

// allAtOnce makes n concurrent calls, which must all succeed within a minute.
func allAtOnce(t *testing.T, n int, call webCall) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	errs := make([]error, n)
	arrivals(ctx, n, 1e9, func(ctx context.Context, i int) { errs[i] = call(ctx, i) })
	for _, err := range errs {
		require.NoError(t, err)
	}
}

// goodput offers calls at a fixed rate for 19 s, and returns how many succeed in each of the last 15.
func goodput(ctx context.Context, perSecond float64, call webCall) float64 {
	const warm, measured = 4 * time.Second, 15 * time.Second
	var good atomic.Int64
	from := time.Now().Add(warm)
	arrivals(ctx, int(perSecond*(warm+measured).Seconds()), perSecond, func(ctx context.Context, i int) {
		if call(ctx, i) == nil && time.Since(from) > 0 && time.Since(from) < measured {
			good.Add(1)
		}
	})
	return float64(good.Load()) / measured.Seconds()
}

// patientRate lets callers repeat a call for 6 s, and returns how many succeed in each of the last 3.
func patientRate(t *testing.T, callers int, call webCall) float64 {
	t.Helper()
	const warm, measured = 3 * time.Second, 3 * time.Second
	var good atomic.Int64
	from := time.Now().Add(warm)
	allAtOnce(t, callers, func(ctx context.Context, i int) error {
		for time.Since(from) < measured {
			if err := call(ctx, i); err != nil {
				return err
			}
			if time.Since(from) > 0 && time.Since(from) < measured {
				good.Add(1)
			}
		}
		return nil
	})
	return float64(good.Load()) / measured.Seconds()
}
