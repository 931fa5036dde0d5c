package main

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// selfFeeding fills a queue with tasks that each submit a larger one.
func (c tightCluster) selfFeeding() (q *bulkQueue, tasks int) {
	q = c.queue("crawl", workqueue.Config{})
	parents := c.fillQueue(c.accepted(), q)
	c.handle(q, func(ctx context.Context, t *bulkTask) error {
		if len(t.Payload) > bulkBytes {
			return nil
		}
		return failSlowly(submitBytes(ctx, q, 2*bulkBytes))
	})
	return q, 2 * parents
}

func TestAdviceDrainsAStuckCluster(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		c := p.tightCluster(1)
		small := c.queue("small", workqueue.Config{})
		_, err := small.SubmitSlice(p.Context(), make([][]byte, 100))
		require.NoError(p, err)
		c.handle(small, taking(10*time.Second))
		q, tasks := c.selfFeeding()

		f := c.awaitStuck()
		require.Regexp(p, `is stuck.*Queue "crawl" holds 6\.\d MiB, and its attempts finish nothing`, f.Problem)
		require.Regexp(p, `MiB of memory.*limits set.*last resort.*docs/runbooks/full-cluster.md`, f.Action)

		p.follow(f)
		c.requireDrains(q, tasks)
	})
}

func TestAStuckClusterIsReportedThroughAnyNodeAfterChangesOfLeader(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		c := p.tightCluster(3)
		worker := p.ready(p.deploy(1, node.Config{Join: c.first.cfg.Join, Pace: node.WAN, NonVoter: true})...)[0]
		c.selfFeeding()
		for _, voter := range p.pods[:3] {
			time.Sleep(3 * time.Minute)
			require.NoError(p, worker.Admin().Transfer(p.Context(), voter.Name()))
		}

		p.ready(p.start(p.stop(p.pods[2])...)...)
		require.Equal(p, "crawl", p.finding(worker, "memory_stuck").Subject)
		require.Equal(p, "crawl", p.finding(p.pods[2], "memory_stuck").Subject)
	})
}

func TestAStuckClusterNamesWhatHoldsItsMemory(t *testing.T) {
	testsize.Large(t)
	for name, test := range map[string]struct {
		want string
		fill func(c tightCluster)
	}{
		"queues without workers": {`Queue "q0" .* no worker starts its tasks. Another .* in \d\d more`, func(c tightCluster) {
			ctx := c.accepted()
			c.fill(func(i int) error {
				return submitBytes(ctx, c.queue(fmt.Sprint("q", i%40), workqueue.Config{}), bulkBytes)
			})
		}},
		"a paused queue": {`Queue "q" .* is paused`, func(c tightCluster) {
			c.fillQueue(c.Context(), c.queue("q", workqueue.Config{}))
			c.ok(c.first, "queues", "pause", "q")
		}},
		"dead tasks": {`The dead tasks of queue "q"`, func(c tightCluster) {
			q := c.queue("q", workqueue.Config{})
			c.fillQueue(c.Context(), q)
			c.handle(q, func(context.Context, *bulkTask) error { return workqueue.Dead(context.Canceled) })
		}},
		"leaked keys": {`drain. Keys hold 51\.\d MiB.$`, func(c tightCluster) {
			require.NoError(c, submitBytes(c.Context(), c.queue("innocent", workqueue.Config{}), bulkBytes))
			ctx := c.accepted()
			c.fill(func(i int) error { // more than one page of keys
				_, err := c.first.KV("leak/").Put(ctx, fmt.Sprint(i), make([]byte, 1200))
				return err
			})
		}},
		"runs that grow after a wait": {`Saga "eu/orders" holds`, func(c tightCluster) {
			grow := func(_ context.Context, _ saga.Call, state *string) error {
				*state = strings.Repeat("x", bulkBytes)
				return nil
			}
			s, err := saga.Open(c.first.Node, "eu/orders", saga.Config{}, saga.Step[string]{Name: "confirm", Signal: saga.SignalOptional, Delay: time.Second},
				saga.Step[string]{Name: "invoice", Do: grow}, saga.Step[string]{Name: "pay", Signal: saga.SignalRequired})
			require.NoError(c, err)
			for i := range 200 {
				require.NoError(c, s.Start(c.Context(), fmt.Sprint(i), ""))
			}
			go func() { _ = s.Handle(c.Context(), workqueue.Workers{N: 2}) }() // it ends with its node
		}},
	} {
		t.Run(name, func(t *testing.T) {
			onPlatform(t, func(p *platform) {
				c := p.tightCluster(1)
				test.fill(c)

				f := c.awaitStuck()
				require.Regexp(p, test.want, f.Problem)
				p.follow(f)
				require.NoError(p, submitBytes(p.Context(), c.queue("new", workqueue.Config{}), bulkBytes))
			})
		})
	}
}

func TestASlowBacklogIsNotAStuckCluster(t *testing.T) {
	testsize.Large(t)
	for name, test := range map[string]struct {
		cfg    workqueue.Config
		each   time.Duration
		fanOut bool
	}{
		"a task in four minutes":   {each: 4 * time.Minute},
		"handlers of half an hour": {each: 30 * time.Minute},
		"a rate limit":             {cfg: workqueue.Config{Rate: workqueue.Rate{Starts: 1, Per: 20 * time.Minute}}},
		"a fan-out that refills":   {each: time.Minute, fanOut: true},
	} {
		t.Run(name, func(t *testing.T) {
			onPlatform(t, func(p *platform) {
				c := p.tightCluster(1)
				q, parent := c.queue("q", test.cfg), c.queue("parent", workqueue.Config{})
				require.NoError(p, submitBytes(p.Context(), parent, 0))
				c.fillQueue(p.Context(), q)
				c.handle(q, taking(test.each))
				c.handle(parent, func(ctx context.Context, _ *bulkTask) (err error) {
					for test.fanOut && err == nil {
						err = submitBytes(ctx, q, bulkBytes)
					}
					return err
				})

				time.Sleep(40 * time.Minute)
				require.Contains(p, p.finding(c.first, "limit").Action, "drains by itself")
				require.NotContains(p, c.first.log.String(), stuckLine)
			})
		})
	}
}
