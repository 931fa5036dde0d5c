package nodetest_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// estrange does harm that may last until gossip takes somebody for dead: a worker, or n3, which submits.
func estrange(c *nodetest.Cluster, rng *rand.Rand, round int, restarted func(i int)) {
	worker, length := rng.IntN(3), time.Duration(rng.IntN(25_000))*time.Millisecond
	switch round % 6 {
	case 0:
		c.Crash(worker)
		defer restarted(worker)
		defer c.Restart(worker)
	case 1:
		c.Isolate(worker)
	case 2:
		c.Pause(rng.IntN(4), length)
	case 3:
		c.OneWay(3, worker)
	case 4:
		c.Isolate(3)
	case 5:
		c.OneWay(worker, 3)
	}
	time.Sleep(length)
	c.Heal()
}

// volatileHistory submits tasks named by their place while all that harm is done, and returns their ends.
func volatileHistory(t *testing.T, seed uint64, cfg workqueue.Config, saw *diary) (ends []workqueue.Result) {
	c := nodetest.New(t, 4, nodetest.Seed(seed+1), nodetest.Configure(clients))
	work := func(i int) {
		handle(t, c.Node(i), cfg, workqueue.Workers{N: 2}, func(ctx context.Context, task *workqueue.Task[string]) error {
			saw.add(task.Payload, run{node: fmt.Sprint("n", i), attempt: task.Attempt})
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
			return context.Cause(ctx)
		})
	}
	for i := range 3 {
		work(i)
	}
	q, err := workqueue.Open[string](c.Node(3), "jobs", cfg)
	require.NoError(t, err)
	ids := submit(t, q, 400)
	rng := rand.New(rand.NewPCG(seed, 2))
	for round := range 6 {
		time.Sleep(time.Duration(500+rng.IntN(3000)) * time.Millisecond)
		estrange(c, rng, round, work)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	for _, id := range ids {
		r, err := q.Wait(ctx, id)
		require.NoError(t, err, "task %s is lost", id)
		ends = append(ends, r)
	}
	s, err := q.Stats(ctx)
	require.NoError(t, err)
	require.Equal(t, len(ids), s.Done+s.Dead, "each ends once")
	return ends
}

// The verdicts of death are those of real gossip here. With -full there are more histories.
//
// Seen to fail: with an origin that runs nothing again, and with one that does so in spite of AtMostOnce.
func TestTheHistoryOfAVolatileQueueIsRightWhoeverIsTakenForDead(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for seed := range uint64(repeats(2, 40)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := workqueue.Config{Mode: workqueue.Volatile, AtMostOnce: seed%2 == 1}
				var saw diary
				harmed := false
				for i, r := range volatileHistory(t, seed, cfg, &saw) {
					harmed = harmed || r.Attempts > 1 || r.State == "dead"
					by := map[int]string{}
					for _, one := range saw.of(fmt.Sprint("t", i)) {
						require.NotContains(t, by, one.attempt, "an attempt of task %d began twice", i)
						by[one.attempt] = one.node
					}
					require.False(t, cfg.AtMostOnce && len(by) > 1, "task %d ran at %v", i, by)
					if cfg.AtMostOnce && r.State == "dead" {
						continue
					}
					require.Equal(t, "done", r.State, "task %d: %s", i, r.Err)
					require.Equal(t, by[r.Attempts], r.Node, "task %d", i)
					require.NotContains(t, by, r.Attempts+1, "task %d: an attempt that was replaced has counted", i)
				}
				require.True(t, harmed, "vacuous: no worker was lost with a task")
			})
		})
	}
}
