package node

import (
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/telemetry/series"
	"github.com/clatter-go/clatter/node/internal/prom"
)

// exposition collects metrics: a family, and then its samples.
type exposition []Metric

func (t *exposition) family(kind MetricType, name, help string, labels ...string) {
	*t = append(*t, Metric{Name: name, Help: help, Type: kind, Labels: slices.Clone(labels)})
}

func (t *exposition) sample(v float64, labels ...string) { t.add(Sample{Labels: labels, Value: v}) }

func (t *exposition) add(s Sample) {
	for i, value := range s.Labels {
		s.Labels[i] = prom.LabelValue(value)
	}
	last := &(*t)[len(*t)-1]
	last.Samples = append(last.Samples, s)
}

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
		t.family(kind, f.Name, f.Help, f.Labels...)
		for ; has(); samples = samples[1:] {
			t.sample(samples[0].Value, samples[0].Labels...)
		}
	}
}

// table adds metrics that have a series for each of its rows.
type table[T any] struct {
	to     *exposition
	rows   []T
	values func(T) []string // of the labels
	labels []string
}

func tableOf[T any](to *exposition, rows []T, values func(T) []string, labels ...string) table[T] {
	return table[T]{to, rows, values, labels}
}

func (t table[T]) add(kind MetricType, name, help string, of func(T) float64) {
	t.to.family(kind, name, help, t.labels...)
	for _, row := range t.rows {
		t.to.sample(of(row), t.values(row)...)
	}
}

func (t table[T]) histogram(name, help string, of func(T) Histogram) {
	t.to.family(MetricHistogram, name, help, t.labels...)
	for _, row := range t.rows {
		t.to.add(Sample{Labels: t.values(row), Histogram: new(of(row))})
	}
}

// addAll adds metrics without labels. They have no sample if from is nil.
func addAll[T any](t *exposition, metrics []metric[*T], from *T) {
	for _, m := range metrics {
		t.family(m.kind, m.name, m.help)
		if from != nil {
			t.sample(m.of(from))
		}
	}
}

func metricsText(all []Metric) []byte {
	var text prom.Text
	for _, m := range all {
		text.Family(m.Name, m.Help, string(m.Type), m.Labels)
		for _, s := range m.Samples {
			if s.Histogram != nil {
				text.Histogram(s.Labels, s.Histogram.Counts[:], s.Histogram.Sum)
			} else {
				text.Sample(s.Labels, s.Value)
			}
		}
	}
	return text.Bytes
}
