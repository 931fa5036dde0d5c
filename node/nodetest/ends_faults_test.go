package nodetest_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

var (
	endsSeed  = flag.Uint64("ends.seed", 0, "the first seed of TestEveryEndIsYieldedOnceOrCountedInAGap")
	endsSeeds = flag.Uint64("ends.seeds", testsize.Pick[uint64](2, 30), "how many seeds that test runs")
)

func TestEveryEndIsYieldedOnceOrCountedInAGap(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for seed := *endsSeed; seed < *endsSeed+*endsSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { followUnderFaults(t, seed) })
		})
	}
}

func followUnderFaults(t *testing.T, seed uint64) {
	c := newEndsCluster(t, seed)
	defer c.stop()
	load := newEndsLoad(c, seed)
	followers := startEndsFollowers(c, seed)

	// A follower that begins again at "" is not told what it has missed, so each needs a cursor first.
	require.NoError(t, load.endInEveryState())
	for _, f := range followers {
		await(t, "the first end for "+f.name, func() bool { return f.accounted.Load() > 0 })
	}

	loaded := make(chan error, 1)
	c.running.Go(func() { loaded <- load.run() })
	c.disturbUntil(func() bool { return len(loaded) > 0 })
	require.NoError(t, <-loaded)

	ends := load.finish()
	for _, f := range followers {
		f.awaitEnds(ends)
	}
	time.Sleep(10 * time.Second) // in which an end too many would arrive
	kept := load.kept()
	c.stop()

	for i, f := range followers {
		f.verify(ends, kept)
		for _, other := range followers[:i] {
			f.verifyOrder(other)
		}
	}
	require.Positive(t, c.log.jumps.Load(), "no voter has caught up by a snapshot")
}

// The nodes below endsVoters vote. The load runs on endsProducer, which has no faults of its own so that it
// learns the result of every call.
const (
	endsVoters   = 3
	endsClient   = 3
	endsProducer = 4
	endsNodes    = 5
)

// An endsCluster has one queue, workers on all its members, and faults.
type endsCluster struct {
	*nodetest.Cluster
	t       *testing.T
	rng     *rand.Rand
	log     *ears
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	queues [endsNodes]atomic.Pointer[workqueue.Queue[string]] // of each node's last start
	held   atomic.Bool                                        // the followers that can be held do not read
}

func newEndsCluster(t *testing.T, seed uint64) *endsCluster {
	c := &endsCluster{t: t, rng: rand.New(rand.NewPCG(seed, 0)), log: newEars()}
	roles := nodetest.Configure(func(i int, cfg *node.Config) {
		cfg.Join, cfg.Expect = cfg.Join[:endsVoters], endsVoters
		cfg.ClientOnly, cfg.NonVoter = i == endsClient, i == endsProducer
		if i >= endsVoters {
			cfg.Dir, cfg.Expect = "", 0
		}
	})
	c.Cluster = nodetest.New(t, endsNodes, nodetest.Seed(seed), roles, shortLogs(), c.log.option())
	c.ctx, c.cancel = context.WithTimeout(t.Context(), time.Hour)

	for i := range endsNodes {
		c.open(i)
	}
	return c
}

func (c *endsCluster) stop() {
	c.cancel()
	c.running.Wait()
}

// open opens the queue on a node that has just started, and runs workers there.
func (c *endsCluster) open(i int) {
	q, err := workqueue.Open[string](c.Node(i), "jobs", workqueue.Config{KeepPayloads: true})
	require.NoError(c.t, err)
	c.queues[i].Store(q)
	if i == endsClient {
		return
	}

	c.running.Go(func() {
		if err := q.Handle(c.ctx, endAsNamed, workqueue.Workers{N: 8}); err != nil && !errors.Is(err, consensus.ErrClosed) {
			c.t.Errorf("the workers of node %d: %v", i, err)
		}
	})
}

// disturbUntil causes each kind of fault at least once, and continues until done returns true.
func (c *endsCluster) disturbUntil(done func() bool) {
	faults := []func(){
		func() { c.kill(c.leader()) },
		func() { c.kill(c.rng.IntN(endsVoters)) },
		func() { c.kill(endsClient) },
		func() { c.kill(0, 1, 2) },
		func() { c.cutOff(c.leader()) },
		func() { c.cutOff(c.rng.IntN(endsProducer)) },
		c.transferLeadership,
		c.outrunVoter,
	}
	for round := 0; round == 0 || !done(); round++ {
		for _, i := range c.rng.Perm(len(faults)) {
			if round > 0 && done() {
				return
			}
			sleepUpTo(c.rng, 3*time.Second)
			faults[i]()
		}
	}
}

func (c *endsCluster) leader() int { return c.Index(c.WaitLeader(c.ctx)) }

func (c *endsCluster) kill(which ...int) {
	c.t.Log(time.Now().Format("04:05.000"), "kill", which)
	c.Crash(which...)
	sleepUpTo(c.rng, 3*time.Second)
	c.restart(which...)
}

func (c *endsCluster) restart(which ...int) {
	c.Restart(which...)
	for _, i := range which {
		c.open(i)
	}
}

// cutOff isolates a node, at times for longer than its leases last.
func (c *endsCluster) cutOff(i int) {
	c.t.Log(time.Now().Format("04:05.000"), "cut off", i)
	c.Isolate(i)
	sleepUpTo(c.rng, 15*time.Second)
	c.Heal()
}

func (c *endsCluster) transferLeadership() {
	to := c.Node((c.leader() + 1) % endsVoters)
	c.t.Log(time.Now().Format("04:05.000"), "transfer to", to.Name())
	await(c.t, "a transfer of the leadership", func() bool { return to.Admin().Transfer(c.ctx, to.Name()) == nil })
}

// outrunVoter keeps a voter down until it can catch up only by a snapshot.
func (c *endsCluster) outrunVoter() {
	late := (c.leader() + 1) % endsVoters
	c.t.Log(time.Now().Format("04:05.000"), "outrun", late)
	c.Crash(late)
	for range 2 {
		fill(c.t, c.Node(endsProducer), 70, 16<<10)
		time.Sleep(2 * time.Second)
	}
	c.restart(late)
}

func sleepUpTo(rng *rand.Rand, most time.Duration) {
	time.Sleep(time.Duration(rng.Int64N(int64(most))))
}
