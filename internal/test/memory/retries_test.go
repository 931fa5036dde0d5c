//go:build procedures && linux

package memory

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// An attempt takes a few bytes of the log, but applying it copies the payload.
func TestAVoterSurvivesCatchingUpOnManyAttemptsOfLargeTasks(t *testing.T) {
	const size, wanted = 500_000, 1500
	c := startCluster(t, sizesOf(t, statefulSet), true)
	for range 8 {
		require.NoError(t, tasks.write(c.ctx, c, randomBatch(size)))
	}
	worker, err := node.Start(c.ctx, node.Config{NonVoter: true, Listen: "127.0.0.1:0", Join: c.addrs, Secret: secret, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { require.NoError(t, worker.Close()) }()
	q, err := workqueue.Open[[]byte](worker, workedQueue, workqueue.Config{})
	require.NoError(t, err)

	leader := c.awaitHealthy()
	follower := c.pods[slices.IndexFunc(c.pods, func(p *pod) bool { return p != leader })]
	follower.Kill()
	var attempts atomic.Int64
	working, stop := context.WithCancel(c.ctx)
	defer stop()
	require.NoError(t, q.Handle(working, func(context.Context, *workqueue.Task[[]byte]) error {
		if attempts.Add(1) == wanted {
			stop()
		}
		return workqueue.Snooze(time.Millisecond)
	}, workqueue.Workers{N: 8}))

	applied := leader.report().Raft.Applied
	follower.start()
	c.awaitHealthy()
	c.await("the follower", func() bool { return follower.report().Raft.Applied >= applied })
	c.logPeaks("caught up")
}
