package node

import (
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/telemetry/series"
)

// attached adds the metrics of the packages that build on a node. samples are sorted by metric.
// A metric without samples is left out, unless all is set.
func (t *exposition) attached(samples []series.Sample, all bool) {
	for id := range series.Families {
		has := func() bool { return len(samples) > 0 && samples[0].ID == series.ID(id) }
		if !all && !has() {
			continue
		}
		f, kind := &series.Families[id], MetricGauge
		if strings.HasSuffix(f.Name, "_total") {
			kind = MetricCounter
		}
		t.family(kind, f.Name, f.Help, slices.Clone(f.Labels)...)
		for ; has(); samples = samples[1:] {
			t.sample(samples[0].Value, samples[0].Labels...)
		}
	}
}
