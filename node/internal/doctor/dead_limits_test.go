package doctor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestALimitOnDeadTasksWarnsFirstAndCountsWhatItDrops(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, c := range map[string]struct {
		mode        workqueue.Mode
		limit       node.Limit
		max         int64
		step, bytes int // a step takes about 45% of the limit
	}{
		"count":    {workqueue.Durable, node.LimitQueueDeadTasks, 20, 9, 0},
		"bytes":    {workqueue.Durable, node.LimitDeadBytes, 200_000, 9, 9500},
		"volatile": {workqueue.Volatile, node.LimitQueueDeadTasks, 20, 45_000, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log logtest.Buffer
				ctx := t.Context()
				n := nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })).Node(0)
				require.NoError(t, n.Admin().SetLimit(ctx, c.limit, c.max))
				q, err := workqueue.Open[[]byte](n, "mail", workqueue.Config{Mode: c.mode, MaxAttempts: 1})
				require.NoError(t, err)
				go func() {
					_ = q.Handle(ctx, func(context.Context, *workqueue.Task[[]byte]) error { return errors.New("rejected") }, workqueue.Workers{N: 2})
				}()
				for step := 1; step <= 3; step++ {
					for range c.step {
						_, err = q.Submit(ctx, make([]byte, c.bytes))
						require.NoError(t, err)
					}
					time.Sleep(15 * time.Second)
					checks, want := checksAbout(t, n, "dead task"), []bool{step >= 2, step == 3}
					require.Equal(t, want, []bool{slices.Contains(checks, "dead_limit"), slices.Contains(checks, "dead_tasks_dropped")})
					require.Equal(t, want, []bool{log.Count("dead tasks are near") > 0, log.Count("dead tasks were dropped") > 0})
				}
				stats, err := q.Stats(ctx)
				require.NoError(t, err)
				page := httptest.NewRecorder()
				n.Handler().ServeHTTP(page, httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil))
				require.Contains(t, page.Body.String(), fmt.Sprintf("clatter_task_dead_dropped_total{queue=\"mail\"} %d\n", 3*c.step-stats.Dead))
			})
		})
	}
}
