package limit_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// route is a limited route whose program is deployed with changing limits.
type route struct {
	t    *testing.T
	node *node.Node

	mu  sync.Mutex
	log strings.Builder
}

func (r *route) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(line)
}

func (r *route) adoptions() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Count(r.log.String(), "has adopted the limit")
}

func perMinute(rate float64) limit.Limit { return limit.Limit{Rate: rate, Per: time.Minute} }

// serve lets programs with these rates serve for two minutes, and returns the stored limit.
func (r *route) serve(rates ...float64) int {
	for range 12 {
		for _, rate := range rates {
			h := limit.Handler(r.node.Limiter("api", perMinute(rate)), func(*http.Request) string { return "ada" }, http.NotFoundHandler())
			h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(r.t.Context(), http.MethodGet, "/", nil))
		}
		time.Sleep(10 * time.Second)
	}
	unused, err := r.node.Limiter("api", perMinute(1)).Peek(r.t.Context(), "bob", 0)
	require.NoError(r.t, err)
	return unused.Remaining
}

// set changes the limit as an operator's tool does.
func (r *route) set(rate float64) {
	require.NoError(r.t, r.node.Limiter("api", perMinute(rate)).Set(r.t.Context(), perMinute(rate)))
}

func onRoute(t *testing.T, test func(t *testing.T, r *route)) {
	synctest.Test(t, func(t *testing.T) {
		r := &route{t: t}
		r.node = nodetest.New(t, 1, nodetest.Configure(func(_ int, c *node.Config) {
			c.Logger = slog.New(slog.NewTextHandler(r, nil))
		})).Node(0)
		test(t, r)
	})
}

func TestAHandlerAppliesADeployedLimitAndUndoesNoSet(t *testing.T) {
	testsize.LargeRaced(t)
	onRoute(t, func(t *testing.T, r *route) {
		require.Equal(t, 100, r.serve(100))
		require.Equal(t, 10, r.serve(100, 10), "a rolling deploy")
		require.Equal(t, 1, r.adoptions())
		require.Equal(t, 100, r.serve(100), "a rollback")
		require.Equal(t, 2, r.adoptions())

		r.set(5)
		require.Equal(t, 5, r.serve(100))
		require.Equal(t, 5, r.serve(200), "a deploy of a new limit")
		require.Equal(t, 2, r.adoptions())

		require.Equal(t, 5, r.serve(5))
		require.Equal(t, 7, r.serve(7), "the programs have taken the limit over")
	})
}

func TestASetBackToTheLimitOfAnOlderProgramStays(t *testing.T) {
	onRoute(t, func(t *testing.T, r *route) {
		require.Equal(t, 10, r.serve(100, 10))
		r.set(100)
		require.Equal(t, 100, r.serve(100, 10))
		require.Equal(t, 100, r.serve(10))
	})
}

// The operator's tool sets a limit and later looks at it. The route has a pause of a minute.
func TestACallThatNamesTheSetLimitDoesNotUndoTheSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.Single(t), t.Context()
		of := func(r float64) limit.Limit { return limit.Limit{Rate: r, Per: time.Minute} }
		h := limit.Handler(n.Limiter("api", of(100)), func(*http.Request) string { return "ada" }, http.NotFoundHandler())
		serve := func(k int) (served int) {
			for range k {
				w := httptest.NewRecorder()
				h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
				if w.Code == http.StatusNotFound {
					served++
				}
			}
			return served
		}
		serve(1)
		tool := n.Limiter("api", of(5))
		require.NoError(t, tool.Set(ctx, of(5)))
		time.Sleep(2 * time.Minute)
		_, err := tool.Allow(ctx, "probe", 1)
		require.NoError(t, err)
		for range 10 {
			time.Sleep(30 * time.Second)
			serve(1)
		}
		time.Sleep(time.Minute)
		require.Equal(t, 5, serve(100))
	})
}
