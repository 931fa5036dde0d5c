package prom

import (
	"strings"

	"github.com/clatter-go/clatter/internal/telemetry/series"
)

// Counters is what a node remembers between scrapes so that no counter decreases. Prometheus takes a
// decrease for a reset, and counts the whole value again. It is not safe for concurrent use.
type Counters struct {
	highest  map[string]float64         // by metric
	attached map[string]attachedCounter // by metric and labels
}

type attachedCounter struct{ last, total float64 }

// Highest returns the highest value that a metric has had, including v.
func (s *Counters) Highest(name string, v float64) float64 {
	if s.highest == nil {
		s.highest = map[string]float64{}
	}
	s.highest[name] = max(s.highest[name], v)
	return s.highest[name]
}

// maxAttachedCounters is how many series are remembered before those without a source are dropped.
const maxAttachedCounters = 10_000

// Accumulate keeps the counts of catalogues and gateways that have closed in the counters of samples.
func (s *Counters) Accumulate(samples []series.Sample) []series.Sample {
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
