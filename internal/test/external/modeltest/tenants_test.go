package modeltest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

var (
	tenantSeeds     = flag.Uint64("model.tenants", testsize.Pick[uint64](6, 100), "the number of seeds with noisy tenants")
	previousVersion = flag.Bool("model.previous", false, "run the tenants at the cluster version of the previous release")
)

// The quiet tenant submits a task at each step and has two schedules. At the last step it submits a burst.
const (
	quietKey   = "quiet"
	quietStep  = 250 * time.Millisecond
	quietSteps = 60
	quietTick  = 2 * time.Second
	quietBurst = 100

	tenantWorkers = 4
	tenantWork    = 20 * time.Millisecond // of each task
	tenantMemory  = 64 << 20
)

// experience is what the quiet tenant has got from the cluster.
type experience struct {
	refusals []string
	results  []int           // that it can still read at the end
	ticks    []time.Duration // that have run, since the start

	longestWait time.Duration // of a single task, from its submit to its end
	burst       time.Duration // from its submit to the end of its last task
}

// The promise of docs/guides/tenants.md. Each seed runs the same quiet tenant alone and beside noisy ones.
func TestTenantIsServedBesideNoisyOnesAsItIsAlone(t *testing.T) {
	testsize.Medium(t)
	for seed := *firstSeed; seed < *firstSeed+*tenantSeeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			plan := drawTenantPlan(seed)
			t.Log(&plan)
			alone, beside := runTenants(t, tenantPlan{nodes: plan.nodes, config: plan.config}), runTenants(t, plan)
			require.Len(t, alone.results, quietSteps+quietBurst)
			require.NotEmpty(t, alone.ticks)

			assert.Empty(t, slices.Compact(beside.refusals), "its submits are accepted")
			assert.Equal(t, alone.results, beside.results, "its results are kept")
			assert.Equal(t, alone.ticks, beside.ticks, "its schedules tick")

			// In fake time only handlers take time. A worker also holds some claims that it has not started.
			const claimed = 25 * tenantWork
			shares := 1 + len(plan.noisy)
			assert.LessOrEqual(t, beside.longestWait, alone.longestWait+claimed, "a task waits for no backlog")
			assert.LessOrEqual(t, beside.burst, time.Duration(shares)*alone.burst+claimed, "a burst gets a fair share of the workers")
		})
	}
}

// tenants is one run of a plan.
type tenants struct {
	t     *testing.T
	began time.Time

	mu    sync.Mutex
	ended map[int]time.Time // the quiet tenant's tasks, by number
	ticks []time.Duration
}

func runTenants(t *testing.T, plan tenantPlan) (e experience) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()

		c := nodetest.New(t, plan.nodes, nodetest.Configure(configureTenants))
		require.NoError(t, c.Node(0).Admin().SetLimit(ctx, node.LimitMemoryBytes, tenantMemory))
		time.Sleep(time.Until(time.Now().Truncate(quietTick).Add(quietTick + quietStep/2)))
		m := &tenants{t: t, began: time.Now(), ended: map[int]time.Time{}}

		open := func(i int, name string) *workqueue.Queue[tenantJob] {
			q, err := workqueue.Open[tenantJob](c.Node(i), name, plan.config)
			require.NoError(t, err)
			return q
		}
		queues := map[bool]string{false: "shared", true: "other"}
		for _, name := range queues {
			q := open(0, name)
			running.Go(func() { _ = q.Handle(ctx, m.handle, workqueue.Workers{N: tenantWorkers}) }) // it ends with ctx
		}
		for _, n := range plan.noisy {
			q := open(plan.nodes-1, queues[n.ownQueue])
			running.Go(func() { assert.NoError(t, n.run(ctx, q)) })
		}
		e = m.beQuiet(ctx, open(plan.nodes-1, "shared"))
	})
	return e
}

func (m *tenants) handle(_ context.Context, task *workqueue.Task[tenantJob]) error {
	time.Sleep(tenantWork)
	job := &task.Payload
	switch {
	case job.Fails:
		return workqueue.Dead(errors.New("the tenant's server is gone"))
	case job.Key != quietKey:
		return task.SetResult(make([]byte, job.Result))
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if job.Tick {
		m.ticks = append(m.ticks, task.Submitted.Sub(m.began).Round(quietStep/2))
		return nil
	}
	m.ended[job.Number] = time.Now()
	return task.SetResult(job.Number)
}

// beQuiet is the program of the quiet tenant.
func (m *tenants) beQuiet(ctx context.Context, q *workqueue.Queue[tenantJob]) experience {
	key, tick := workqueue.FairKey(quietKey), tenantJob{Key: quietKey, Tick: true}
	require.NoError(m.t, q.PutCron(ctx, "stored", workqueue.Every(quietTick), tick, workqueue.RunOnce, key))
	require.NoError(m.t, q.Cron(ctx, "registered", workqueue.Every(quietTick), func(time.Time) tenantJob { return tick }, workqueue.RunOnce, key))

	var ids []workqueue.TaskID
	var refusals []string
	submitted := map[int]time.Time{}
	for number := range quietSteps + quietBurst {
		time.Sleep(time.Until(m.began.Add(time.Duration(min(number, quietSteps)) * quietStep)))
		submitted[number] = time.Now()
		if id, err := q.Submit(ctx, tenantJob{Key: quietKey, Number: number, Filler: make([]byte, 1<<10)}, key); err != nil {
			refusals = append(refusals, err.Error())
		} else {
			ids = append(ids, id)
		}
	}

	end := quietSteps*quietStep + 5*time.Second
	time.Sleep(time.Until(m.began.Add(end)))
	results := readResults(ctx, q, ids)

	m.mu.Lock()
	defer m.mu.Unlock()
	e := experience{refusals: refusals, results: results}
	e.ticks = slices.DeleteFunc(slices.Sorted(slices.Values(m.ticks)), func(at time.Duration) bool { return at > end-quietTick })
	for number, ended := range m.ended {
		if number < quietSteps {
			e.longestWait = max(e.longestWait, ended.Sub(submitted[number]))
		} else {
			e.burst = max(e.burst, ended.Sub(submitted[quietSteps]))
		}
	}
	return e
}

// readResults returns the results of those tasks that have succeeded and are still known.
func readResults(ctx context.Context, q *workqueue.Queue[tenantJob], ids []workqueue.TaskID) (results []int) {
	for _, id := range ids {
		var result int
		if info, err := q.Info(ctx, id); err != nil || info.Finished.IsZero() {
			continue
		}
		if r, err := q.Wait(ctx, id); err == nil && r.Into(&result) == nil {
			results = append(results, result)
		}
	}
	return results
}

func configureTenants(_ int, c *node.Config) {
	c.Labels = tenantLabels
	if *previousVersion {
		c.FinalizeAfter = node.FinalizeManually
	}
}
