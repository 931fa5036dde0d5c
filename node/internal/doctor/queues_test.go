package doctor

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// checksAbout returns the checks whose findings mention subject.
func checksAbout(t *testing.T, n *node.Node, subject string) (checks []string) {
	t.Helper()
	d := New(n)
	s, err := d.Survey(t.Context())
	require.NoError(t, err)
	findings, err := d.Examine(t.Context(), s)
	require.NoError(t, err)
	for _, f := range findings {
		if strings.Contains(f.Problem, subject) {
			checks = append(checks, f.Check)
		}
	}
	return checks
}

func TestTroubleWithoutAReadyTaskShowsInDoctorAndMetrics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.New(t, 1).Node(0), t.Context()
		gaugesAre := func(value string) {
			page := httptest.NewRecorder()
			n.Handler().ServeHTTP(page, httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil))
			for _, name := range []string{"expired_tasks", "groups", "overridden", "full_ratio"} {
				require.Contains(t, page.Body.String(), "clatter_queue_"+name+`{queue="mail"} `+value+"\n")
			}
		}
		q, err := workqueue.Open[string](n, "mail", workqueue.Config{MaxReady: 1})
		require.NoError(t, err)
		_, err = q.Submit(ctx, "late", workqueue.ExpireAfter(time.Second))
		require.NoError(t, err)
		time.Sleep(5 * time.Second)
		g, err := q.OpenGroup(ctx, "final")
		require.NoError(t, err)
		require.NoError(t, q.Override(ctx, workqueue.Overrides{Concurrency: 1}))
		time.Sleep(longWait + time.Second)
		require.ElementsMatch(t, []string{"queue_full", "queue_overridden", "expired_tasks", "group_idle"}, checksAbout(t, n, `"mail"`))
		gaugesAre("1")

		runOne := func() {
			r, err := q.Reserve(ctx, time.Minute)
			require.NoError(t, err)
			require.NoError(t, r.Ack(ctx))
		}
		require.NoError(t, q.ResetOverrides(ctx))
		require.NoError(t, q.CloseGroup(ctx, g.ID))
		runOne()
		_, err = q.Redrive(ctx, workqueue.Filter{States: []string{"expired"}})
		require.NoError(t, err)
		runOne()
		time.Sleep(5 * time.Second)
		require.Empty(t, checksAbout(t, n, `"mail"`))
		gaugesAre("0")
	})
}

func TestOnlyAnOpenGroupWithoutWorkIsIdle(t *testing.T) {
	t.Parallel()
	e := healthyExamination()
	old := e.now.Add(-2 * longIdle)
	for _, m := range []inspect.Members{{Active: old}, {Active: e.now.Add(-time.Hour)}, {Active: e.now}, {Active: old, Closed: true}, {Active: old, Pending: 1}} {
		e.groups = append(e.groups, inspect.Task{Members: &m})
	}
	findings := e.diagnose()
	require.Len(t, findings, 2)
	require.Equal(t, []Severity{Warning, Note}, []Severity{findings[0].Severity, findings[1].Severity})
}

func TestIdleGroupIsFoundBehindTheEndedGroupOfAPausedKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.New(t, 1).Node(0), t.Context()
		q, err := workqueue.Open[string](n, "mail", workqueue.Config{})
		require.NoError(t, err)
		require.NoError(t, q.PauseKey(ctx, "paused", 24*time.Hour))
		ended, err := q.OpenGroup(ctx, "ended", workqueue.FairKey("paused"))
		require.NoError(t, err)
		require.NoError(t, q.CloseGroup(ctx, ended.ID))
		_, err = q.OpenGroup(ctx, "idle")
		require.NoError(t, err)

		time.Sleep(longWait + time.Second)
		require.Contains(t, checksAbout(t, n, `"mail"`), "group_idle")
	})
}
