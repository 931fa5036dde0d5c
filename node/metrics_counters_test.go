package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/telemetry/series"
)

func TestAnOldStateNeitherLowersACounterNorCountsTwice(t *testing.T) {
	var c queueCounters
	for _, failed := range []int{51, 50, 51} {
		c.observe(&State{Clock: time.Duration(failed), Queues: Excerpt[QueueReport]{1, 1, []QueueReport{{Name: "q", Failed: failed}}}})
		require.Equal(t, 51, c.totals["q"].failed)
	}
}

func TestCountersOutlastTheirSource(t *testing.T) {
	var s scrapes
	read := func(v float64) float64 {
		return s.accumulate([]series.Sample{{ID: series.SiteRequests, Value: v}})[0].Value
	}
	require.Equal(t, []float64{5, 5, 7}, []float64{read(5), read(0), read(2)})
	s.accumulate(nil)
	require.Equal(t, 8.0, read(1))
}
