package api_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/workqueue"
)

// The worker has a lease of 10 s, and renews its session 30 times after the cancellation.
func TestCancelledTaskKeepsOnlySlotWhileWorkerStops(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		concurrency int
		extends     int           // times after the cancellation
		goesOn      bool          // it asks for tasks of another queue
		freed       time.Duration // 0: only by FinishTask
	}{
		"like the example clients": {concurrency: 1, extends: 1},
		"extends and goes on":      {concurrency: 1, extends: 30, goesOn: true},
		"forgotten":                {concurrency: 1, freed: 10 * time.Second},
		"dropped without an end":   {concurrency: 1, extends: 1, goesOn: true, freed: 20 * time.Second},
		"larger limit":             {concurrency: 2, extends: 30, freed: 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
				q := openInts(t, n, workqueue.Config{Concurrency: test.concurrency})
				for range 3 {
					submitInt(t, q)
				}
				for range test.concurrency - 1 {
					_, err := q.Reserve(t.Context(), time.Hour)
					require.NoError(t, err)
				}
				s := c.ok("OpenSession", `{"ttlMs":10000}`).get("session")
				task := c.ok("ReserveTask", `{"session":%q,"queue":"q","leaseMs":10000}`, s)
				require.NoError(t, q.Cancel(t.Context(), workqueue.TaskID(task.get("task.id")), ""))
				cancelled := time.Now()
				started := make(chan time.Duration, 1)
				go func() {
					_, _ = q.Reserve(t.Context(), time.Hour)
					started <- time.Since(cancelled)
				}()

				for i := range 30 {
					time.Sleep(2 * time.Second)
					c.ok("RenewSession", `{"session":%q}`, s)
					if i < test.extends {
						c.fails("lost", "ExtendTask", `{"reservation":%q}`, task.get("task.reservation"))
					}
					if test.goesOn {
						c.ok("ReserveTask", `{"session":%q,"queue":"other","waitMs":1}`, s)
					}
				}
				c.fails("lost", "FinishTask", `{"reservation":%q}`, task.get("task.reservation"))

				want := cmp.Or(test.freed, time.Since(cancelled))
				require.InDelta(t, want.Seconds(), (<-started).Seconds(), 1)
			})
		})
	}
}
