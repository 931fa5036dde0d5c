package limit_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func daily(n float64) limit.Limit { return limit.Limit{Rate: n, Per: 24 * time.Hour} }

func inCluster(t *testing.T, size int, test func(*testing.T, *nodetest.Cluster)) {
	t.Helper()
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, nodetest.New(t, size)) })
}

func TestASlowQuotaIsAdmittedInFullOnSeveralNodes(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *nodetest.Cluster) {
		require.NoError(t, c.Node(0).Limiter("api", limit.Limit{Rate: 1000}).Set(t.Context(), daily(100)))
		for i := range 20 {
			l := c.Node(i%3).Limiter("api", []limit.Limit{daily(100), {Rate: 1000}}[i%2])
			h := limit.Handler(l, func(*http.Request) string { return "k" }, http.NotFoundHandler())
			var wg sync.WaitGroup
			for range 5 {
				wg.Go(func() {
					w := httptest.NewRecorder()
					if h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", "/", nil)); w.Code != http.StatusNotFound {
						t.Errorf("round %d: status %d", i, w.Code)
					}
				})
			}
			wg.Wait()
			time.Sleep(time.Duration(i%4) * time.Second)
		}
		require.Zero(t, greedy(t, c.Node(0).Limiter("api", daily(100)), "k"))
	})
}

func TestUnusedLeasedTokensGoBack(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *nodetest.Cluster) {
		l := c.Node(0).Limiter("api", limit.Limit{Rate: 2, Burst: 100})
		allow(t, l, "k", 30)
		allow(t, l, "k", 30)
		time.Sleep(6 * time.Second)
		require.Equal(t, 52, greedy(t, l, "k"))
	})
}

func TestTheEndOfALeaseDoesNotUndoADelete(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *nodetest.Cluster) {
		old, next := c.Node(0).Limiter("api", limit.Limit{Rate: 100}), c.Node(1).Limiter("api", daily(3))
		allow(t, old, "k", 1)
		allow(t, old, "k", 1)
		require.NoError(t, next.Delete(t.Context()))
		time.Sleep(6 * time.Second)
		require.Equal(t, 3, greedy(t, next, "k"))
	})
}

func TestAnyNumberOfChangesMintsNothingAndBreaksNoLimiter(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *nodetest.Cluster) {
		at := func(n int) *limit.Limiter { return c.Node(0).Limiter("api", daily(float64(n))) }
		require.True(t, allow(t, at(1e6), "k", 1e6).OK)
		require.NoError(t, at(1e6).Set(t.Context(), daily(1)))
		for i := 1; i < 50; i++ {
			require.NoError(t, at(i).Set(t.Context(), daily(float64(i+1))))
			require.False(t, allow(t, at(1), "k", 1).OK)
			require.False(t, allow(t, at(i), "k", 1).OK)
		}
		require.NoError(t, at(1).Set(t.Context(), limit.Limit{Rate: 1, Per: time.Hour, Burst: 1e6 + 2}))
		require.Equal(t, 2, greedy(t, at(1e6), "k"))
	})
}

func TestALoweredLimitServesAtItsRateAndPaysOffTheRest(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *nodetest.Cluster) {
		high := limit.Limit{Rate: 1, Burst: 100, Mode: limit.Strict}
		l := c.Node(0).Limiter("api", high)
		allow(t, l, "k", 100)
		require.NoError(t, l.Set(t.Context(), limit.Limit{Rate: 1, Burst: 2}))
		time.Sleep(10500 * time.Millisecond)
		require.Equal(t, 2, greedy(t, l, "k"))
		require.NoError(t, l.Set(t.Context(), high))
		require.Equal(t, 8, greedy(t, l, "k"))
	})
}

func TestARestoreKeepsWhatWasTakenLessTheRefill(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *nodetest.Cluster) {
		n := c.Node(0)
		l := n.Limiter("api", limit.Limit{Rate: 1, Per: 20 * time.Second, Burst: 10})
		allow(t, l, "then", 10)
		allow(t, l, "both", 5)
		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(t.Context(), &backup))
		require.NoError(t, l.Delete(t.Context()))
		time.Sleep(41 * time.Second)
		allow(t, l, "both", 9)
		require.NoError(t, n.Admin().Restore(t.Context(), &backup))
		require.Equal(t, 2, greedy(t, l, "then"))
		require.Equal(t, 1, greedy(t, l, "both"))
	})
}

func TestPeekRefundAndReset(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *nodetest.Cluster) {
		for _, mode := range modes {
			ctx, l := t.Context(), c.Node(0).Limiter(mode.String(), limit.Limit{Rate: 1, Burst: 20, Mode: mode})
			has := func(want int) {
				t.Helper()
				r, err := l.Peek(ctx, "", 5)
				require.NoError(t, err)
				require.Equal(t, []any{want, want >= 5, want < 5}, []any{r.Remaining, r.OK, r.RetryAfter > 0})
			}
			has(20)
			for range 3 {
				allow(t, l, "", 1)
			}
			has(17)
			require.Equal(t, 17, greedy(t, l, ""))
			for range 2 {
				require.NoError(t, l.Refund(ctx, "", 3, limit.OnceKey(mode.String())))
			}
			require.Equal(t, 3, greedy(t, l, ""))
			has(0)
			require.NoError(t, l.Reset(ctx, ""))
			require.Equal(t, 20, greedy(t, l, ""))
			require.NoError(t, l.Refund(ctx, "", 1<<30))
			has(20)
			_, err := l.Peek(ctx, "", 21)
			require.ErrorIs(t, err, consensus.ErrInvalid)
			require.ErrorIs(t, l.Refund(ctx, "", -1), consensus.ErrInvalid)
			require.ErrorIs(t, l.Reset(ctx, "\n"), consensus.ErrInvalid)
		}
	})
}

// Each version of the program is called so rarely that its limit is adopted again every time.
func TestLimitsThatAreAdoptedInTurnAdmitNoMoreThanTheHigher(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *nodetest.Cluster) {
		admitted := 0
		for _, rate := range []float64{20, 10, 20} {
			l := daily(rate)
			l.Mode, l.OnMismatch = limit.Strict, limit.Adopt
			admitted += greedy(t, c.Node(0).Limiter("sms", l), "ada")
			time.Sleep(70 * time.Second)
		}
		require.Equal(t, 20, admitted)
	})
}
