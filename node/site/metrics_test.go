package site_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

// siteMetrics returns the values of a site's first node, by short name and label values.
func siteMetrics(t *testing.T, s *sitetest.Site) map[string]float64 {
	values := map[string]float64{}
	for _, m := range must(s.Node(0).Metrics(t.Context()))(t) {
		for _, sample := range m.Samples {
			if name, ok := strings.CutPrefix(m.Name, "clatter_site_"); ok {
				values[name+" "+strings.Join(sample.Labels, " ")] = sample.Value
			}
		}
	}
	return values
}

func TestMetricsShowGatewaysAndMirrors(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		stop := startMirror(t, r, "copy/")
		require.ErrorIs(t, errOf(r.KV("").Get(t.Context(), "private")), site.ErrNotExported)
		time.Sleep(10 * time.Second)

		here, there := siteMetrics(t, fra), siteMetrics(t, nyc)
		require.EqualValues(t, 1, here["reachable nyc"])
		require.InDelta(t, 0.08, here["round_trip_seconds nyc"], 0.002)
		require.EqualValues(t, 1, here["streams out"])
		require.EqualValues(t, 1, there["streams in"])
		require.Positive(t, here["requests_total forwarded"])
		require.Positive(t, there["requests_total executed"])
		require.EqualValues(t, 1, there["requests_total refused"])
		require.EqualValues(t, 1, here["mirror_synced nyc copy/"])
		require.Less(t, here["mirror_age_seconds nyc copy/"], 5.0)

		f.Cut(fra.Cluster, nyc.Cluster)
		time.Sleep(20 * time.Second)
		here = siteMetrics(t, fra)
		require.Contains(t, here, "reachable nyc")
		require.Zero(t, here["reachable nyc"])
		require.Greater(t, here["mirror_age_seconds nyc copy/"], 19.0)

		stop()
		fra.StopGateway(0)
		require.Empty(t, siteMetrics(t, fra))
	})
}
