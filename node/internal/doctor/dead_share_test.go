package doctor

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// shareWarnings counts the log lines about the share for dead tasks.
type shareWarnings struct{ atomic.Int64 }

func (w *shareWarnings) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "near their share of memory") {
		w.Add(1)
	}
	return len(line), nil
}

func TestDeadShareStopsAFailingScheduleAndIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var warnings shareWarnings
		log := slog.New(slog.NewTextHandler(&warnings, nil))
		n, ctx := nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) { c.Logger = log })).Node(0), t.Context()
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 64<<20))
		q, err := workqueue.Open[[]byte](n, "hooks", workqueue.Config{})
		require.NoError(t, err)

		var healthy atomic.Int64
		go func() {
			_ = q.Handle(ctx, func(_ context.Context, task *workqueue.Task[[]byte]) error {
				if len(task.Payload) > 0 {
					return workqueue.ErrDead
				}
				healthy.Add(1)
				return nil
			}, workqueue.Workers{})
		}()
		for key, payload := range map[string][]byte{"failing": make([]byte, 50_000), "healthy": nil} {
			require.NoError(t, q.PutCron(ctx, key, workqueue.Every(time.Second), payload, workqueue.RunOnce, workqueue.FairKey(key)))
		}
		time.Sleep(400 * time.Second)

		stats, err := q.KeyStats(ctx, "failing")
		require.NoError(t, err)
		require.InDelta(t, 294, stats.Dead, 3)
		require.InDelta(t, 400, healthy.Load(), 2)
		_, err = q.Submit(ctx, nil, workqueue.FairKey("failing"))
		require.ErrorIs(t, err, workqueue.ErrFull)
		require.ErrorContains(t, err, `dead tasks of fair key "failing"; fix what makes them fail`)

		require.Subset(t, checksAbout(t, n, `"hooks"`), []string{"dead_share", "key_full"})
		require.Positive(t, warnings.Load())
		page := httptest.NewRecorder()
		n.Handler().ServeHTTP(page, httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil))
		require.Contains(t, page.Body.String(), `clatter_queue_dead_ratio{queue="hooks"} 1`)
	})
}
