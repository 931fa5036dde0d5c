package api_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// withAgent runs a test with a client of a node that is going to leave, and a voter that stays.
func withAgent(t *testing.T, test func(t *testing.T, c client, leave func(time.Duration) <-chan error, voter *node.Node)) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 2, nodetest.Configure(func(i int, cfg *node.Config) {
			if cfg.Expect, cfg.NonVoter = 1-i, i == 1; i == 0 {
				cfg.Join = nil
			}
		}))
		leave := func(d time.Duration) <-chan error {
			left, ctx := make(chan error, 1), t.Context()
			if d > 0 {
				limited, cancel := context.WithTimeout(ctx, d)
				t.Cleanup(cancel)
				ctx = limited
			}
			go func() { left <- cluster.Node(1).Leave(ctx) }()
			time.Sleep(100 * time.Millisecond)
			return left
		}
		test(t, mount(t, cluster.Node(1), api.Config{}), leave, cluster.Node(0))
	})
}

// requireUncharged takes the next task, which must never have been charged with a failure or a lost worker.
func requireUncharged(t *testing.T, q *workqueue.Queue[int]) {
	r, err := q.Reserve(t.Context(), time.Second)
	require.NoError(t, err)
	info, err := q.Info(t.Context(), r.ID)
	require.NoError(t, err)
	require.Empty(t, info.Failures)
	require.Equal(t, 1, r.Attempt)
}

func TestLeaveGivesCallersTheTimeOfItsPlan(t *testing.T) {
	t.Parallel()
	for _, plan := range []struct{ deadline, interrupt, lastCall time.Duration }{
		{25 * time.Second, 15 * time.Second, 20 * time.Second},
		{0, 30 * time.Second, 35 * time.Second},
	} {
		t.Run(plan.deadline.String(), func(t *testing.T) {
			withAgent(t, func(t *testing.T, c client, leave func(time.Duration) <-chan error, voter *node.Node) {
				q := openInts(t, voter, workqueue.Config{})
				submitInt(t, q)
				s, task := c.reserveWithTTL(10 * time.Second)
				c.ok("Lock", `{"session":%q,"name":"l"}`, s)
				began, left := time.Now(), leave(plan.deadline)
				for ; time.Since(began) < plan.interrupt; time.Sleep(time.Second) {
					extended := c.ok("ExtendTask", `{"reservation":%q}`, task.get("task.reservation"))
					require.Greater(t, time.Until(extended.promise()), 2*time.Second)
				}
				c.fails("lost", "ExtendTask", `{"reservation":%q}`, task.get("task.reservation"))
				promise := c.ok("RenewSession", `{"session":%q}`, s).promise()
				require.Greater(t, time.Until(promise), 2*time.Second)

				requireUncharged(t, q)
				require.Greater(t, time.Since(promise), time.Second)
				_, err := voter.Mutex("l").Lock(t.Context())
				require.NoError(t, err)
				require.WithinDuration(t, began.Add(plan.lastCall), time.Now(), time.Second)
				require.NoError(t, <-left)
			})
		})
	}
}

func TestAWorkerEndsItsTaskDuringLeaveAsAHandlerDoes(t *testing.T) {
	t.Parallel()
	const interrupted = 6 * time.Second // of a Leave of 12 s
	for name, end := range map[string]struct {
		after         time.Duration
		method, field string
		state         string
	}{
		"failure":             {0, "FinishTask", `,"error":"broken"`, "dead"},
		"closed session":      {0, "CloseSession", "", "ready"},
		"interrupted failure": {interrupted, "FinishTask", `,"error":"stopped"`, "ready"},
		"interrupted success": {interrupted, "FinishTask", "", "done"},
	} {
		t.Run(name, func(t *testing.T) {
			withAgent(t, func(t *testing.T, c client, leave func(time.Duration) <-chan error, voter *node.Node) {
				q := openInts(t, voter, workqueue.Config{})
				id := submitInt(t, q, workqueue.MaxAttempts(1))
				s, task := c.reserveWithTTL(10 * time.Second)
				left := leave(2 * interrupted)
				time.Sleep(end.after)
				c.fails("closing", "ReserveTask", `{"session":%q,"queue":"q"}`, s)
				c.ok("Unlock", `{"hold":%q}`, c.ok("Lock", `{"session":%q,"name":"l"}`, s).get("hold"))
				subject := fmt.Sprintf(`"session":%q`, s)
				if end.method == "FinishTask" {
					subject = fmt.Sprintf(`"reservation":%q`, task.get("task.reservation"))
				}
				c.ok(end.method, "{%s%s}", subject, end.field)
				require.NoError(t, <-left)
				info, err := q.Info(t.Context(), id)
				require.NoError(t, err)
				require.Equal(t, end.state, info.State)
			})
		})
	}
}

func TestAPromiseThatOutlastsLeaveIsKeptAndCostsNoAttempt(t *testing.T) {
	t.Parallel()
	for _, cancelled := range []bool{false, true} {
		t.Run(fmt.Sprint("cancelled ", cancelled), func(t *testing.T) {
			withAgent(t, func(t *testing.T, c client, leave func(time.Duration) <-chan error, voter *node.Node) {
				q := openInts(t, voter, workqueue.Config{Concurrency: 1})
				id := submitInt(t, q)
				submitInt(t, q)
				_, task := c.reserveWithTTL(61 * time.Second)
				if cancelled {
					require.NoError(t, q.Cancel(t.Context(), id, ""))
				}
				require.NoError(t, <-leave(5*time.Second))
				requireUncharged(t, q)
				require.Greater(t, time.Since(task.promise()), time.Second)
			})
		})
	}
}
