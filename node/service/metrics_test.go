package service_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

// scrape returns the lines of /metrics that begin with prefix.
func scrape(t *testing.T, n *node.Node, prefix string) []string {
	page := httptest.NewRecorder()
	n.Handler().ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	return slices.DeleteFunc(strings.Split(page.Body.String(), "\n"), func(line string) bool { return !strings.HasPrefix(line, prefix) })
}

func TestTheNodeExportsTheMetricsOfItsCatalogues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n, far := t.Context(), nodetest.Single(t), nodetest.Single(t)
		require.Empty(t, scrape(t, n, "# TYPE clatter_service"))
		remote := open(t, far)
		c, second := openWith(t, n, service.Config{Failover: slices.Values([]*service.Catalog{remote})}), open(t, n)
		registerAs(t, remote, service.Instance{Name: "mail", Addr: "far:1"})

		check, beat := service.TTL(time.Hour)
		beat(nil)
		register(t, c, "a:1", check)
		register(t, c, "a:2")
		register(t, second, "a:3")
		require.NoError(t, register(t, second, "a:4").Drain(ctx, "deploy"))
		beat(io.EOF)
		time.Sleep(time.Second)
		require.Len(t, lookup(t, c), 2)
		require.Len(t, lookup(t, second), 2)
		_, _, err := c.Pick(ctx, "mail")
		require.NoError(t, err)
		_, _, err = c.Pick(ctx, "orders", service.Tag("v9"))
		require.ErrorIs(t, err, service.ErrNoInstance)

		require.Equal(t, []string{
			`clatter_service_registered{service="orders",state="draining"} 1`,
			`clatter_service_registered{service="orders",state="healthy"} 2`,
			`clatter_service_registered{service="orders",state="unhealthy"} 1`,
			`clatter_service_health_changes_total{service="mail"} 0`,
			`clatter_service_health_changes_total{service="orders"} 2`,
			`clatter_service_instances{service="mail",state="healthy"} 0`,
			`clatter_service_instances{service="mail",state="unhealthy"} 0`,
			`clatter_service_instances{service="orders",state="healthy"} 2`,
			`clatter_service_instances{service="orders",state="unhealthy"} 2`,
			`clatter_service_unavailable_total{service="mail"} 0`,
			`clatter_service_unavailable_total{service="orders"} 1`,
			`clatter_service_failovers_total{service="mail"} 1`,
			`clatter_service_failovers_total{service="orders"} 0`,
		}, scrape(t, n, "clatter_service"))
		require.Len(t, scrape(t, n, "# TYPE clatter_service_failovers_total counter"), 1)

		for i := range 150 {
			_, _, err = second.Pick(ctx, fmt.Sprint("s", i))
			require.ErrorIs(t, err, service.ErrNoInstance)
		}
		require.Len(t, scrape(t, n, `clatter_service_unavailable_total{service="_other"} 51`), 1)

		require.NoError(t, c.Close())
		require.NoError(t, second.Close())
		require.Empty(t, scrape(t, n, "clatter_service"))
	})
}
