package api_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func openInts(t *testing.T, n *node.Node, cfg workqueue.Config) *workqueue.Queue[int] {
	q, err := workqueue.Open[int](n, "q", cfg)
	require.NoError(t, err)
	return q
}

func submitInt(t *testing.T, q *workqueue.Queue[int], opts ...workqueue.TaskOption) workqueue.TaskID {
	id, err := q.Submit(t.Context(), 1, opts...)
	require.NoError(t, err)
	return id
}

// reserveWithTTL takes a task of "q" under a new session.
func (c client) reserveWithTTL(ttl time.Duration) (session string, task reply) {
	session = c.ok("OpenSession", `{"ttlMs":%d}`, ttl.Milliseconds()).get("session")
	return session, c.ok("ReserveTask", `{"session":%q,"queue":"q","leaseMs":600000}`, session)
}

func TestACancelledTaskKeepsItsPlaceUntilItsWorkerHasStopped(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]struct {
		cfg  workqueue.Config
		opts []workqueue.TaskOption
	}{
		"OrderKey":          {opts: []workqueue.TaskOption{workqueue.OrderKey("k")}},
		"Concurrency":       {cfg: workqueue.Config{Concurrency: 1}},
		"ConcurrencyPerKey": {workqueue.Config{ConcurrencyPerKey: 1}, []workqueue.TaskOption{workqueue.FairKey("k")}},
	} {
		t.Run(name, func(t *testing.T) {
			onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
				q := openInts(t, n, limit.cfg)
				for range 4 {
					submitInt(t, q, limit.opts...)
				}
				s, task := c.reserveWithTTL(10 * time.Second)
				cancel := func() <-chan reply {
					require.NoError(t, q.Cancel(t.Context(), workqueue.TaskID(task.get("task.id")), ""))
					next := c.start("ReserveTask", `{"session":%q,"queue":"q"}`, c.ok("OpenSession", `{"ttlMs":30000}`).get("session"))
					c.fails("lost", "ExtendTask", `{"reservation":%q}`, task.get("task.reservation"))
					time.Sleep(4 * time.Second)
					require.Empty(t, next)
					return next
				}

				next := cancel()
				c.ok("RenewSession", `{"session":%q}`, s) // for the last time
				died := time.Now()
				task = <-next
				require.WithinRange(t, time.Now(), died.Add(10*time.Second), died.Add(13*time.Second))

				next = cancel()
				for range 2 {
					c.fails("lost", "FinishTask", `{"reservation":%q}`, task.get("task.reservation"))
				}
				time.Sleep(time.Second)
				require.Len(t, next, 1)
			})
		})
	}
}

func TestNoOperationFreesAnOrderKeyWithinAPromise(t *testing.T) {
	t.Parallel()
	type target struct {
		node    *node.Node
		queue   *workqueue.Queue[int]
		id      workqueue.TaskID
		revoked *atomic.Bool
	}
	running := workqueue.Filter{States: []string{"running", "cancelled"}}
	for name, operation := range map[string]func(context.Context, target) error{
		"timeout": func(context.Context, target) error { return nil },
		"cancel and purge": func(ctx context.Context, x target) error {
			_, err := x.queue.CancelAll(ctx, running, "")
			_, _ = x.queue.Purge(ctx, running) // it may refuse to select running tasks
			return err
		},
		"pause": func(ctx context.Context, x target) error {
			if err := x.queue.Pause(ctx); err != nil {
				return err
			}
			return x.queue.Resume(ctx)
		},
		"revoked role": func(_ context.Context, x target) error { x.revoked.Store(true); return nil },
		"closed sessions": func(ctx context.Context, x target) error {
			for s, err := range x.node.Admin().Sessions(ctx) {
				if err == nil && s.TTL == 7*time.Second {
					return x.node.Admin().CloseSession(ctx, s.ID, "")
				}
			}
			return workqueue.ErrNotFound
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				var revoked atomic.Bool
				n := nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) {
					cfg.Authorize = node.AuthorizeFunc(func(a node.Access) error {
						policy := node.Policy{{Nodes: []string{cfg.Name}, Vote: true}}
						if !revoked.Load() {
							policy = append(policy, node.Role{Nodes: []string{"alice"}, Write: []string{"q"}})
						}
						return policy.Authorize(a)
					})
				})).Node(0)
				c, q := mount(t, n, byHeader), openInts(t, n, workqueue.Config{})
				id := submitInt(t, q, workqueue.OrderKey("k"))
				submitInt(t, q, workqueue.OrderKey("k"))
				task := c.ok("ReserveTask", `{"session":%q,"queue":"q","leaseMs":6000}`, c.ok("OpenSession", `{"ttlMs":7000}`).get("session"))
				require.NoError(t, operation(t.Context(), target{n, q, id, &revoked}))
				_, err := q.Reserve(t.Context(), time.Second)
				require.NoError(t, err)
				require.Greater(t, time.Since(task.promise()), time.Second)
			})
		})
	}
}

func TestATaskThatMakesItsWorkerThrowUsesUpItsAttempts(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		id := c.ok("SubmitTask", `{"queue":"q","payload":1,"maxAttempts":2}`).get("id")
		for i, attempt := range []string{"1", "1", "2"} {
			s := c.session()
			task := c.ok("ReserveTask", `{"session":%q,"queue":"q","waitMs":5000}`, s)
			require.Equal(t, attempt, task.get("task.attempt"))
			if i == 0 {
				c.ok("FinishTask", `{"reservation":%q,"snoozeMs":0}`, task.get("task.reservation"))
			}
			c.ok("CloseSession", `{"session":%q}`, s)
		}
		result := c.ok("WaitTask", `{"queue":"q","id":%q,"waitMs":1000}`, id)
		require.Equal(t, "dead", result.get("state"))
		require.Contains(t, result.get("error"), "closed its session")
	})
}

func TestAQueueKeepsItsLimitsWhenTheLastGoProgramStops(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		producer := openInts(t, cluster.Node(1), workqueue.Config{Concurrency: 1, Rate: workqueue.Rate{Starts: 5, Per: time.Second}})
		submitInt(t, producer)
		before, err := producer.Stats(t.Context())
		require.NoError(t, err)
		mount(t, cluster.Node(0), api.Config{}).reserveWithTTL(time.Minute)
		require.NoError(t, cluster.Node(1).Leave(t.Context()))
		after, err := openInts(t, cluster.Node(2), workqueue.Config{}).Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, before.Settings, after.Settings)
	})
}

func TestATimeoutEndsAnAttemptButKeepsWhatWasPromised(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		const reserve, same = `{"session":%q,"queue":"q","leaseMs":10000,"timeoutMs":1000}`, `{"reservation":%q}`
		s := c.ok("OpenSession", `{"ttlMs":60000}`).get("session")
		own := c.ok("SubmitTask", `{"queue":"q","payload":1,"maxAttempts":1,"timeoutMs":3000}`).get("id")
		hung := c.ok("ReserveTask", reserve, s)
		require.Equal(t, "3000", hung.get("task.timeoutMs"))
		time.Sleep(2 * time.Second)
		promise := c.ok("ExtendTask", same, hung.get("task.reservation")).promise()
		time.Sleep(2 * time.Second)
		c.fails("lost", "ExtendTask", same, hung.get("task.reservation"))

		require.Contains(t, c.ok("WaitTask", `{"queue":"q","id":%q}`, own).get("error"), workqueue.ErrTimeout.Error())
		require.WithinRange(t, time.Now(), promise, promise.Add(3*time.Second))
		plain := c.ok("SubmitTask", `{"queue":"q","payload":1}`).get("id")
		late := c.ok("ReserveTask", reserve, s).get("task.reservation")
		time.Sleep(2 * time.Second)
		c.fails("lost", "ExtendTask", same, late)
		c.ok("FinishTask", same, late)
		require.Equal(t, "done", c.ok("WaitTask", `{"queue":"q","id":%q}`, plain).get("state"))
	})
}

func TestAWorkerTakesOverMaxAttemptsAndTimeoutOfAGoProgram(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		q := openInts(t, n, workqueue.Config{MaxAttempts: 1, Timeout: 3 * time.Second})
		s := c.ok("OpenSession", `{"ttlMs":60000}`).get("session")
		for own, want := range map[int]string{0: "3000", 1000: "1000"} {
			submitInt(t, q)
			task := c.ok("ReserveTask", `{"session":%q,"queue":"q","timeoutMs":%d}`, s, own)
			require.Equal(t, want, task.get("task.timeoutMs"))
			c.ok("FinishTask", `{"reservation":%q,"error":"refused"}`, task.get("task.reservation"))
			require.Equal(t, "dead", c.ok("WaitTask", `{"queue":"q","id":%q}`, task.get("task.id")).get("state"))
		}
	})
}

func TestAHungWorkerKeepsTheOnlySlotOfItsQueueOrKey(t *testing.T) {
	t.Run("queue", func(t *testing.T) {
		testHungWorkerKeepsItsTask(t, workqueue.Config{Concurrency: 1}, workqueue.Priority(0))
	})
	t.Run("key", func(t *testing.T) { testHungWorkerKeepsItsTask(t, workqueue.Config{}, workqueue.OrderKey("k")) })
}

func testHungWorkerKeepsItsTask(t *testing.T, cfg workqueue.Config, opt workqueue.TaskOption) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		submitInt(t, openInts(t, n, cfg), workqueue.Timeout(time.Second), opt)
		_, task := c.reserveWithTTL(10 * time.Second)
		for range 6 {
			time.Sleep(5 * time.Second)
			c.ok("ExtendTask", `{"reservation":%q}`, task.get("task.reservation"))
		}
	})
}
