package node

import (
	"strings"

	"github.com/clatter-go/clatter/internal/telemetry/series"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
)

// scrapes is what a node remembers between calls of Metrics so that no counter decreases.
// Prometheus takes a decrease for a reset, and counts the whole value again.
type scrapes struct {
	turn chan struct{} // held while the fields below are used, so that readings arrive in order

	queues   queueCounters
	highest  map[string]float64         // by metric
	attached map[string]attachedCounter // by metric and labels
	warned   throttle.Log
}

type attachedCounter struct{ last, total float64 }

// keepHighest holds each counter without labels at its highest value. Those are positions, such as
// the term or the cluster's clock, which are lower when they come from an older replica.
func (s *scrapes) keepHighest(all exposition) {
	if s.highest == nil {
		s.highest = map[string]float64{}
	}
	for _, m := range all {
		if m.Type == MetricCounter && len(m.Labels) == 0 && len(m.Samples) == 1 {
			s.highest[m.Name] = max(s.highest[m.Name], m.Samples[0].Value)
			m.Samples[0].Value = s.highest[m.Name]
		}
	}
}

// maxAttachedCounters is how many series are remembered before those without a source are dropped.
const maxAttachedCounters = 10_000

// accumulate keeps the counts of catalogues and gateways that have closed in the counters of samples.
func (s *scrapes) accumulate(samples []series.Sample) []series.Sample {
	next := map[string]attachedCounter{}
	if len(s.attached) < maxAttachedCounters {
		for key, c := range s.attached {
			next[key] = attachedCounter{total: c.total}
		}
	}
	for i, sample := range samples {
		if name := series.Families[sample.ID].Name; strings.HasSuffix(name, "_total") {
			key := name + "\x00" + strings.Join(sample.Labels, "\x00")
			was := s.attached[key]
			samples[i].Value = was.total + max(sample.Value-was.last, 0)
			next[key] = attachedCounter{sample.Value, samples[i].Value}
		}
	}
	s.attached = next
	return samples
}
