package nodetest_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

const distantWorkers = 8

// atDistance runs fn in fake time, in a cluster whose nodes are all that round trip apart.
func atDistance(t *testing.T, trip time.Duration, fn func(t *testing.T, c *webCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { fn(t, newWebCluster(t, memnet.Rule{Delay: trip / 2})) })
}

// filledQueue opens a queue, and submits count tasks of a size.
func filledQueue(t *testing.T, n *node.Node, cfg workqueue.Config, count, size int) *workqueue.Queue[[]byte] {
	t.Helper()
	q, err := workqueue.Open[[]byte](n, "distant", cfg)
	require.NoError(t, err)
	for part := range slices.Chunk(slices.Repeat([][]byte{make([]byte, size)}, count), 900_000/(size+100)) {
		require.NoError(t, errorOf(q.SubmitSlice(t.Context(), part)))
	}
	return q
}

// workOn handles the queue of filledQueue until stop is called or the test ends.
func workOn(t *testing.T, n *node.Node, cfg workqueue.Config, w workqueue.Workers, work func(*workqueue.Task[[]byte])) (stop func()) {
	q := filledQueue(t, n, cfg, 0, 0)
	return runUntilStopped(t, func(ctx context.Context) {
		_ = q.Handle(ctx, func(_ context.Context, task *workqueue.Task[[]byte]) error {
			work(task)
			return nil
		}, w)
	})
}

func runUntilStopped(t *testing.T, fn func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { fn(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func claimedTasks(t *testing.T, q *workqueue.Queue[[]byte]) int {
	t.Helper()
	stats, err := q.Stats(t.Context())
	require.NoError(t, err)
	return stats.Running
}

func TestDistantWorkersStayBusy(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const each, warm, measured, batch = 20 * time.Millisecond, 4 * time.Second, 2 * time.Second, 2
	for _, kind := range []string{"durable", "volatile", "pool", "batch"} {
		for _, trip := range []time.Duration{20 * time.Millisecond, 80 * time.Millisecond, 150 * time.Millisecond} {
			t.Run(fmt.Sprint(kind, " at ", trip), func(t *testing.T) {
				atDistance(t, trip, func(t *testing.T, c *webCluster) {
					cfg, w := workqueue.Config{}, workqueue.Workers{N: distantWorkers}
					switch kind {
					case "volatile":
						cfg.Mode = workqueue.Volatile
					case "pool":
						w.Pool = workqueue.NewPool(distantWorkers)
					}
					filledQueue(t, c.Node(c.leader), cfg, 3000, 1)

					var done atomic.Int64
					work := func(tasks int) {
						time.Sleep(each)
						done.Add(int64(tasks))
					}
					if kind == "batch" {
						q := filledQueue(t, c.client, cfg, 0, 0)
						runUntilStopped(t, func(ctx context.Context) {
							_ = q.HandleBatch(ctx, func(_ context.Context, tasks []*workqueue.BatchTask[[]byte]) error {
								work(len(tasks))
								return nil
							}, workqueue.Batch{Size: batch}, workqueue.Workers{N: distantWorkers / batch})
						})
					} else {
						workOn(t, c.client, cfg, w, func(*workqueue.Task[[]byte]) { work(1) })
					}

					time.Sleep(warm)
					done.Store(0)
					time.Sleep(measured)
					assert.Greater(t, float64(done.Load())/float64(distantWorkers*measured/each), 0.9)
				})
			})
		}
	}
}

func TestOnlyShortTasksAreClaimedAheadAndOnlyAtADistance(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, c := range map[string]struct{ trip, each time.Duration }{
		"long tasks":    {trip: 150 * time.Millisecond, each: time.Second},
		"local network": {trip: 2 * time.Millisecond, each: 50 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			atDistance(t, c.trip, func(t *testing.T, cluster *webCluster) {
				const workers = 128
				filledQueue(t, cluster.Node(cluster.leader), workqueue.Config{}, int(workers*5*time.Second/c.each), 1)
				var started atomic.Int64
				workOn(t, cluster.client, workqueue.Config{}, workqueue.Workers{N: workers}, func(*workqueue.Task[[]byte]) {
					started.Add(1)
					time.Sleep(c.each)
				})

				// Once the queue is paused, only the tasks that are claimed or on their way can start.
				time.Sleep(4 * time.Second)
				require.NoError(t, filledQueue(t, cluster.Node(cluster.leader), workqueue.Config{}, 0, 0).Pause(t.Context()))
				time.Sleep(c.trip)
				before := started.Load()
				time.Sleep(3 * time.Second)
				assert.Equal(t, before, started.Load())
			})
		})
	}
}

func TestADistantNodeLeavesScarceTasksToNearWorkers(t *testing.T) {
	testsize.Medium(t)
	atDistance(t, 0, func(t *testing.T, c *webCluster) {
		const each, limit = 100 * time.Millisecond, 16
		for voter := range 3 {
			c.SetLink(voter, 3, memnet.Rule{Delay: 75 * time.Millisecond})
			c.SetLink(3, voter, memnet.Rule{Delay: 75 * time.Millisecond})
		}

		cfg := workqueue.Config{Concurrency: limit}
		filledQueue(t, c.follower, cfg, 2000, 1)
		var done atomic.Int64
		for n, workers := range map[*node.Node]int{c.follower: limit, c.client: 2} {
			workOn(t, n, cfg, workqueue.Workers{N: workers}, func(*workqueue.Task[[]byte]) {
				time.Sleep(each)
				done.Add(1)
			})
		}

		time.Sleep(5 * time.Second)
		done.Store(0)
		time.Sleep(5 * time.Second)
		assert.Greater(t, float64(done.Load())/float64(limit*5*time.Second/each), 0.6, "it is 0.4 if the distant node takes every second task")
	})
}

func TestFewDistantWorkersNoticeABacklogThatGrowsSlowly(t *testing.T) {
	testsize.Large(t)
	for _, workers := range []int{1, 2} {
		atDistance(t, 150*time.Millisecond, func(t *testing.T, c *webCluster) {
			const each = 100 * time.Millisecond
			var done atomic.Int64
			workOn(t, c.client, workqueue.Config{}, workqueue.Workers{N: workers}, func(*workqueue.Task[[]byte]) {
				time.Sleep(each)
				done.Add(1)
			})

			submit := submitBytes(t, c.Node(c.leader), "distant", 1)
			arrive := func(ctx context.Context, i int) { assert.NoError(t, submit(ctx, i)) }
			arrivals(t.Context(), 5, 1, arrive)
			arrivals(t.Context(), 320, 40, arrive)
			done.Store(0)
			time.Sleep(4 * time.Second)
			assert.Greater(t, float64(done.Load())/float64(workers*int(4*time.Second/each)), 0.9, "%d workers", workers)
		})
	}
}

// claimAhead lets a worker at a round trip of 150 ms claim hundreds of tasks.
func claimAhead(t *testing.T, c *webCluster, work func(*workqueue.Task[[]byte])) (q *workqueue.Queue[[]byte], stop func()) {
	t.Helper()
	q = filledQueue(t, c.Node(c.leader), workqueue.Config{}, 2500, 1)
	stop = workOn(t, c.client, workqueue.Config{}, workqueue.Workers{N: distantWorkers}, work)
	time.Sleep(4 * time.Second)
	require.Greater(t, claimedTasks(t, q), 150)
	return q, stop
}

func sleep20ms(*workqueue.Task[[]byte]) { time.Sleep(20 * time.Millisecond) }

func TestAnIdleNodeStealsWhatADistantOneHasClaimed(t *testing.T) {
	testsize.Medium(t)
	atDistance(t, 150*time.Millisecond, func(t *testing.T, c *webCluster) {
		q, _ := claimAhead(t, c, sleep20ms)
		workOn(t, c.Node(c.leader), workqueue.Config{}, workqueue.Workers{N: 256}, sleep20ms)
		time.Sleep(3 * time.Second)

		steals, err := q.Steals(t.Context())
		require.NoError(t, err)
		assert.NotEmpty(t, steals)
	})
}

func TestADistantWorkerHandsBackWhatItCannotStart(t *testing.T) {
	testsize.Large(t)
	for _, why := range []string{"it stops", "its tasks become long"} {
		t.Run(why, func(t *testing.T) {
			atDistance(t, 150*time.Millisecond, func(t *testing.T, c *webCluster) {
				var long atomic.Bool
				q, stop := claimAhead(t, c, func(task *workqueue.Task[[]byte]) {
					if sleep20ms(task); long.Load() {
						time.Sleep(10 * time.Second)
					}
				})

				keeps := 0
				if why == "it stops" {
					stop()
				} else {
					keeps = distantWorkers
					long.Store(true)
				}
				time.Sleep(2 * time.Second)
				assert.Equal(t, keeps, claimedTasks(t, q))
			})
		})
	}
}

func TestTheCrashOfADistantWorkerCostsItsClaimsOneLostAttempt(t *testing.T) {
	testsize.Medium(t)
	atDistance(t, 150*time.Millisecond, func(t *testing.T, c *webCluster) {
		q, _ := claimAhead(t, c, sleep20ms)
		c.Kill(3)

		var lost atomic.Int64
		workOn(t, c.Node(c.leader), workqueue.Config{}, workqueue.Workers{N: 64}, func(task *workqueue.Task[[]byte]) { lost.Add(int64(task.Attempt - 1)) })
		time.Sleep(20 * time.Second)

		stats, err := q.Stats(t.Context())
		require.NoError(t, err)
		assert.Equal(t, 2500, stats.Succeeded)
		assert.LessOrEqual(t, lost.Load(), int64(distantWorkers*1500/20), "the work of 1.5 s")
	})
}
