package doctor

import (
	"math"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestOnlyKeysThatNeedAnOperatorAreFindings(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.New(t, 1).Node(0), t.Context()
		q, err := workqueue.Open[int](n, "mail", workqueue.Config{MaxReadyPerKey: 2})
		require.NoError(t, err)
		submit := func(key string) error {
			_, err := q.Submit(ctx, 1, workqueue.FairKey(key))
			return err
		}
		metrics := func() string {
			page := httptest.NewRecorder()
			n.Handler().ServeHTTP(page, httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil))
			return page.Body.String()
		}

		require.NoError(t, q.OverrideKey(ctx, "slow", workqueue.Overrides{RatePerKey: workqueue.Rate{Starts: 1, Per: time.Hour}}))
		require.NoError(t, submit("slow"))
		r, err := q.Reserve(ctx, time.Minute)
		require.NoError(t, err)
		require.NoError(t, r.Ack(ctx))
		require.NoError(t, submit("slow"))
		require.NoError(t, q.PauseKey(ctx, "resting", time.Hour))
		require.NoError(t, submit("resting"))
		require.NoError(t, q.PauseKey(ctx, "stopped", math.MaxInt64))
		time.Sleep(2 * longWait)
		require.Empty(t, checksAbout(t, n, `"mail"`))
		require.Contains(t, metrics(), `clatter_queue_throttled_tasks{queue="mail"} 2`+"\n")
		require.Contains(t, metrics(), `clatter_queue_oldest_ready_seconds{queue="mail"} 0`+"\n")

		require.NoError(t, submit("stopped"))
		require.NoError(t, submit("resting"))
		require.ErrorIs(t, submit("resting"), workqueue.ErrFull)
		time.Sleep(time.Minute)
		require.Equal(t, []string{"key_paused"}, checksAbout(t, n, `key "stopped"`))
		require.Equal(t, []string{"key_full"}, checksAbout(t, n, `key "resting"`))
		require.Contains(t, metrics(), `clatter_task_key_full_total{queue="mail"} 1`+"\n")
	})
}

func TestAThrottledTaskDoesNotExplainWhyOthersWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.New(t, 1).Node(0), t.Context()
		q, err := workqueue.Open[int](n, "mail", workqueue.Config{})
		require.NoError(t, err)
		require.NoError(t, q.PauseKey(ctx, "resting", time.Hour))
		_, err = q.Submit(ctx, 1, workqueue.FairKey("resting"))
		require.NoError(t, err)
		open, err := q.Submit(ctx, 2)
		require.NoError(t, err)
		time.Sleep(2 * longWait)

		d := New(n)
		s, err := d.Survey(ctx)
		require.NoError(t, err)
		e := &examination{Survey: s}
		require.NoError(t, d.readBacklogs(ctx, e))
		require.Equal(t, string(open), e.backlogs["mail"].oldest[0].ID)
	})
}

func TestAdviceOnAKeyCanBePasted(t *testing.T) {
	t.Parallel()
	require.Equal(t, `'clatter queues resume mail --key "a --b"'`, keyCommand("queues resume", "mail", "a --b"))
	require.Equal(t, `'clatter queues resume --key acme --`+ShellWords([]string{"-mail"})+`'`, keyCommand("queues resume", "-mail", "acme"))
}
