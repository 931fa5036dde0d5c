package prom

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/telemetry/series"
)

func TestAnOldStateNeitherLowersACounterNorCountsTwice(t *testing.T) {
	var c QueueCounters
	for _, failed := range []int{51, 50, 51} {
		c.Observe(time.Duration(failed), []Queue{{Name: "q", Failed: failed}}, true)
		require.Equal(t, []Queue{{Name: "q", Failed: 51}}, c.Totals())
	}
}

func TestCountersOutlastTheirSource(t *testing.T) {
	var s Counters
	read := func(v float64) float64 {
		return s.Accumulate([]series.Sample{{ID: series.SiteRequests, Value: v}})[0].Value
	}
	require.Equal(t, []float64{5, 5, 7}, []float64{read(5), read(0), read(2)})
	s.Accumulate(nil)
	require.Equal(t, 8.0, read(1))
}
