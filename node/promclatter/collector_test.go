package promclatter_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/promclatter"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/workqueue"
)

func TestTheCollectorExportsWhatTheHandlerServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := nodetest.New(t, 3), t.Context()
		n := c.Node(c.Index(c.WaitLeader(ctx))) // only the leader has the lag of followers
		const name = `a "b" \ ü`
		h, err := n.Mutex(name + "/1").Lock(ctx)
		require.NoError(t, err)
		time.Sleep(3 * time.Second)
		require.NoError(t, h.Unlock(ctx))
		_, err = n.Election(name).Campaign(ctx, nil)
		require.NoError(t, err)
		q, err := workqueue.Open[int](n, name, workqueue.Config{})
		require.NoError(t, err)
		_, err = q.Submit(ctx, 1)
		require.NoError(t, err)
		work, stop := context.WithTimeout(ctx, 5*time.Second)
		defer stop()
		require.NoError(t, q.Handle(work, func(context.Context, *workqueue.Task[int]) error { return nil }, workqueue.Workers{N: 1}))
		catalog := service.Open(n, service.Config{})
		_, err = catalog.Register(ctx, service.Instance{Name: "orders", Addr: ":80"})
		require.NoError(t, err)
		_, err = catalog.Lookup(ctx, "orders")
		require.NoError(t, err)
		time.Sleep(1234 * time.Millisecond)
		synctest.Wait() // both scrapes read the local replica at the same instant

		page := httptest.NewRecorder()
		n.Handler().ServeHTTP(page, httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil))
		registry := prometheus.NewPedanticRegistry()
		require.NoError(t, registry.Register(promclatter.NewCollector(n)))
		families, err := registry.Gather()
		require.NoError(t, err)
		expected := slices.DeleteFunc(node.DescribeMetrics(), func(m node.Metric) bool {
			// The node does not use these features, and has no policy, certificate or known memory limit.
			return slices.Contains([]string{"api", "site", "shard", "shards", "outbox", "twophase", "backup", "denied", "reload", "certificate", "memory"}, strings.Split(m.Name, "_")[1])
		})
		require.Len(t, families, len(expected), "every metric has a sample")

		parser := expfmt.NewTextParser(model.LegacyValidation)
		served, err := parser.TextToMetricFamilies(page.Body)
		require.NoError(t, err)
		require.Len(t, served, len(families))
		for _, f := range families {
			want := served[f.GetName()]
			require.Equal(t, want.GetHelp(), f.GetHelp())
			require.Equal(t, want.GetType(), f.GetType())
			require.ElementsMatch(t, samples(t, want), samples(t, f))
		}
	})
}

func samples(t *testing.T, f *dto.MetricFamily) (lines []string) {
	vector, err := expfmt.ExtractSamples(&expfmt.DecodeOptions{}, f)
	require.NoError(t, err)
	for _, s := range vector {
		lines = append(lines, s.String())
	}
	return lines
}

func TestAScrapeSucceedsWithoutAQuorumAndAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		registry := prometheus.NewPedanticRegistry()
		for i := range 3 {
			member := prometheus.WrapRegistererWith(prometheus.Labels{"member": c.Node(i).Name()}, registry)
			require.NoError(t, member.Register(promclatter.NewCollector(c.Node(i))))
		}
		stale := func() (values []float64) {
			families, err := registry.Gather()
			require.NoError(t, err)
			for _, f := range families {
				if f.GetName() == "clatter_state_stale" {
					for _, m := range f.GetMetric() {
						values = append(values, m.GetGauge().GetValue())
					}
				}
			}
			return values
		}
		time.Sleep(10 * time.Second)
		require.Equal(t, []float64{0, 0, 0}, stale())
		c.Crash(1, 2)
		time.Sleep(10 * time.Second)
		require.Equal(t, []float64{1}, stale())
	})
}
