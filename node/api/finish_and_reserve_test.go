package api_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// finishing returns a ReserveTask request for "q" that finishes a task. end and more are fields with a leading comma.
func finishing(session string, task reply, end, more string) string {
	return fmt.Sprintf(`{"session":%q,"queue":"q","finish":{"reservation":%q%s}%s}`, session, task.get("task.reservation"), end, more)
}

func (r reply) onlyFinished() bool { return r.Header().Get("Clatter-Finished") == "true" }

// requireTasks compares the succeeded, running and ready tasks of a queue.
func requireTasks(t *testing.T, q *workqueue.Queue[int], want ...int) {
	t.Helper()
	s, err := q.Stats(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, []int{s.Succeeded, s.Running, s.Ready})
}

// requestsForTasks counts the commands that have only asked for tasks.
func requestsForTasks(n *node.Node) uint64 {
	for _, call := range n.Activity().Calls {
		if call.Op == "want" {
			return call.Took.Count()
		}
	}
	return 0
}

func TestAFinishSharesItsCommitWithTheNextTask(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const trip, tasks = 20 * time.Millisecond, 10
		cluster := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: trip / 2}))
		n := cluster.Node((cluster.Index(cluster.WaitLeader(t.Context())) + 1) % 3)
		c, q := mount(t, n, api.Config{}), openInts(t, n, workqueue.Config{})
		for range 2*tasks + 2 {
			submitInt(t, q)
		}

		session, task := c.reserveWithTTL(time.Minute)
		work := func() (trips float64) {
			began := time.Now()
			for range tasks {
				task = c.ok("ReserveTask", "%s", finishing(session, task, "", ""))
				require.Equal(t, []string{"true", "1"}, []string{task.get("finished"), task.get("task.attempt")})
			}
			return float64(time.Since(began)) / float64(tasks*trip)
		}
		work()
		requireTasks(t, q, tasks, 1, tasks+1)

		before := requestsForTasks(n)
		require.Positive(t, before)
		require.Less(t, work(), 2.2, "one commit takes two")
		require.Equal(t, before, requestsForTasks(n))
		requireTasks(t, q, 2*tasks, 1, 1)
	})
}

func TestAFinishDoesNotWaitForTheNextTask(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		q := openInts(t, n, workqueue.Config{})
		submitInt(t, q)
		session, task := c.reserveWithTTL(time.Minute)
		waiting := c.start("ReserveTask", "%s", finishing(session, task, "", `,"waitMs":5000`))
		requireTasks(t, q, 1, 0, 0)

		empty := <-waiting
		require.Equal(t, []string{"true", ""}, []string{empty.get("finished"), empty.get("task")})
	})
}

func TestARepeatedFinishAndReserveGetsTheSameTask(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		q := openInts(t, n, workqueue.Config{})
		for range 3 {
			submitInt(t, q)
		}
		session, task := c.reserveWithTTL(time.Minute)
		request := finishing(session, task, `,"result":1`, `,"requestId":"r"`)
		next := c.ok("ReserveTask", "%s", request).get("task.reservation")
		time.Sleep(time.Second)
		require.Equal(t, next, c.ok("ReserveTask", "%s", request).get("task.reservation"))
		c.ok("FinishTask", `{"reservation":%q,"result":1}`, task.get("task.reservation"))
		c.fails("invalid", "ReserveTask", "%s", finishing(session, task, `,"result":2`, ""))
		requireTasks(t, q, 1, 1, 1)
	})
}

func TestAFinishThatFailsReservesNothingAndDoesNotWait(t *testing.T) {
	t.Parallel()
	for _, ready := range []int{0, 1} {
		t.Run(fmt.Sprint(ready, " ready"), func(t *testing.T) {
			onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
				q := openInts(t, n, workqueue.Config{})
				id := submitInt(t, q)
				session, task := c.reserveWithTTL(time.Minute)
				for range ready {
					submitInt(t, q, workqueue.MaxAttempts(1))
				}

				require.False(t, c.fails("invalid", "ReserveTask", "%s", finishing(session, task, `,"resultJson":"{"`, "")).onlyFinished())
				requireTasks(t, q, 0, 1, ready)

				require.NoError(t, q.Cancel(t.Context(), id, ""))
				lost := c.fails("lost", "ReserveTask", "%s", finishing(session, task, "", `,"waitMs":30000`))
				require.False(t, lost.onlyFinished())
				require.Less(t, time.Since(lost.sent), time.Second)
				time.Sleep(100 * time.Millisecond)
				requireTasks(t, q, 0, 0, ready)

				submitInt(t, q)
				require.Equal(t, "1", c.ok("ReserveTask", `{"session":%q,"queue":"q"}`, session).get("task.attempt"))
			})
		})
	}
}

func TestAnErrorSaysThatOnlyTheReservationHasFailed(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	for _, reason := range []string{"invalid", "denied", "timeout", "closing"} {
		t.Run(reason, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				var revoked atomic.Bool
				cluster := nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) {
					cfg.Authorize = node.AuthorizeFunc(func(a node.Access) error {
						if a.Node == "alice" && revoked.Load() {
							return assert.AnError
						}
						return nil
					})
				}))
				c, q := mount(t, cluster.Node(0), byHeader), openInts(t, cluster.Node(1), workqueue.Config{})
				submitInt(t, q)
				session, task := c.reserveWithTTL(10 * time.Second)

				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				more := ""
				switch reason {
				case "invalid":
					more = `,"leaseMs":1`
				case "denied":
					revoked.Store(true)
				case "timeout":
					time.AfterFunc(time.Second, cancel)
				case "closing":
					go func() { assert.NoError(t, cluster.Node(0).Leave(context.WithoutCancel(ctx))) }()
					defer time.Sleep(time.Minute)
					time.Sleep(time.Second)
				}

				refusal := c.send(ctx, "ReserveTask", finishing(session, task, "", more))
				require.Equal(t, reason, refusal.reason(), refusal.Body)
				require.True(t, refusal.onlyFinished())
				requireTasks(t, q, 1, 0, 0)
			})
		})
	}
}

func TestWithoutAQuorumTheOutcomeOfTheFinishIsUnknown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c, q := mount(t, cluster.Node(0), api.Config{}), openInts(t, cluster.Node(1), workqueue.Config{})
		submitInt(t, q)
		submitInt(t, q)
		session, task := c.reserveWithTTL(time.Minute)

		cluster.Isolate(0)
		request := finishing(session, task, "", `,"requestId":"r"`)
		require.False(t, c.fails("unknown", "ReserveTask", "%s", request).onlyFinished())

		cluster.Heal()
		require.Equal(t, "1", c.ok("ReserveTask", "%s", request).get("task.attempt"))
		requireTasks(t, q, 1, 1, 0)
	})
}

func TestAnInlineResultIsReadAlikeInBothCalls(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		q := openInts(t, n, workqueue.Config{})
		for _, result := range []string{`0.12345678901234567890123`, `{"b": 1.0, "a": {"result": [null, "\""]}}`, `9007199254740993`} {
			outcome := func(finish func(session string, task reply) reply) []string {
				id := submitInt(t, q)
				session, task := c.reserveWithTTL(time.Minute)
				if answer := finish(session, task); answer.reason() != "" {
					return []string{answer.reason(), answer.get("message")}
				}
				return []string{c.ok("WaitTask", `{"queue":"q","id":%q}`, id).get("resultJson")}
			}

			alone := outcome(func(_ string, task reply) reply {
				return c.send(t.Context(), "FinishTask", fmt.Sprintf(`{"reservation":%q,"result":%s}`, task.get("task.reservation"), result))
			})
			require.Equal(t, alone, outcome(func(session string, task reply) reply {
				return c.send(t.Context(), "ReserveTask", finishing(session, task, `, "result" : `+result, `,"waitMs":1000`))
			}))
		}
	})
}

func TestATaskSaysWhetherItsAttemptIsTheLast(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		submitInt(t, openInts(t, n, workqueue.Config{}), workqueue.MaxAttempts(2))
		session, task := c.reserveWithTTL(time.Minute)
		require.Equal(t, "false", task.get("task.lastAttempt"))
		task = c.ok("ReserveTask", "%s", finishing(session, task, `,"error":"no","retryAfterMs":0`, ""))
		require.Equal(t, "true", task.get("task.lastAttempt"))
	})
}
