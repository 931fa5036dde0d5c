package nodetest_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestADeployWithANewRateKeepsServing(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		u := nodetest.New(t, 2, nodetest.Configure(func(_ int, c *node.Config) {
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		}))
		limiter := func(i int, rate float64, p limit.Policy) *limit.Limiter {
			return u.Node(i).Limiter("api", limit.Limit{Rate: rate, Per: 24 * time.Hour, OnMismatch: p})
		}
		accounts := 0
		served := func(l *limit.Limiter) int { // requests of a new account, until one is refused
			accounts++
			h := limit.Handler(l, func(*http.Request) string { return fmt.Sprint(accounts) }, http.NotFoundHandler())
			for n := 0; ; n++ {
				w := httptest.NewRecorder()
				if h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", "/", nil)); w.Code != http.StatusNotFound {
					require.Equal(t, http.StatusTooManyRequests, w.Code)
					return n
				}
			}
		}
		require.Equal(t, 3, served(limiter(0, 3, limit.Adopt)))
		require.Equal(t, 3, served(limiter(1, 8, limit.UseStored)))
		require.Equal(t, 1, log.Count("OnMismatch: limit.Adopt"))
		require.Equal(t, 8, served(limiter(1, 8, limit.DefaultPolicy)))

		for range 2 { // both versions serve
			require.Equal(t, 4, served(limiter(1, 4, limit.Adopt)))
			require.Equal(t, 4, served(limiter(0, 3, limit.Adopt)))
		}

		require.NoError(t, limiter(1, 4, limit.Adopt).Delete(t.Context()))
		require.Equal(t, 2, served(limiter(0, 2, limit.Refuse)))
	})
}
