package api_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAFinishDoesNotWaitBehindTheCallersUploads(t *testing.T) {
	for _, combined := range []bool{false, true} {
		t.Run(fmt.Sprint("combined=", combined), func(t *testing.T) {
			onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
				q := openInts(t, n, workqueue.Config{})
				submitInt(t, q)
				session := c.ok("OpenSession", `{"ttlMs":60000}`).get("session")
				task := c.ok("ReserveTask", `{"session":%q,"queue":"q","leaseMs":8000}`, session)

				for range 10 { // slow uploads of 1 MiB by the same caller
					r, w := io.Pipe()
					defer func() { require.NoError(t, w.Close()) }()
					slow := c
					slow.edit = func(req *http.Request) {
						req.Body, req.ContentLength = r, 1<<20
						req.Header.Set("Content-Length", fmt.Sprint(1<<20))
					}
					slow.start("Put", "{}")
				}

				end := fmt.Sprintf(`,"result":%q`, strings.Repeat("x", 10_000))
				began := time.Now()
				if combined {
					r := c.send(t.Context(), "ReserveTask", finishing(session, task, end, `,"waitMs":100`))
					require.Empty(t, r.reason(), "%s", r.Body)
				}
				r := c.send(t.Context(), "FinishTask", fmt.Sprintf(`{"reservation":%q%s}`, task.get("task.reservation"), end))
				require.Empty(t, r.reason(), "%s after %s", r.Body, time.Since(began))
				requireTasks(t, q, 1, 0, 0)
			})
		})
	}
}

func TestIdleWorkersHoldNoBudgetForTheirLastFinish(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		const workers = 8
		q := openInts(t, n, workqueue.Config{})
		var requests []string
		for range workers {
			submitInt(t, q, workqueue.MaxAttempts(1))
			session, task := c.reserveWithTTL(time.Minute)
			requests = append(requests, finishing(session, task, fmt.Sprintf(`,"error":%q`, strings.Repeat("x", 1<<20-10_000)), ""))
		}
		defer c.inBackground(workers, "ReserveTask", func(i int) string { return requests[i] })()
		requireTasks(t, q, 0, 0, 0)
		c.ok("SubmitTask", `{"queue":"q","payload":%q}`, strings.Repeat("x", 100_000))
	})
}
